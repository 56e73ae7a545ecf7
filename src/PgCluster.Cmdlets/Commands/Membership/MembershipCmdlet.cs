using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>What the cmdlets that change a cluster's nodes have in common: a plan, the question, a run and its report.</summary>
public abstract class MembershipCmdlet : ClusterCmdlet
{
    /// <summary>The reason to record in the cluster history.</summary>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";
}
