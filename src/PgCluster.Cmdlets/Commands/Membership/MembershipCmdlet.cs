using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Base of the cmdlets that change a cluster's members.</summary>
public abstract class MembershipCmdlet : ClusterCmdlet
{
    /// <summary>The reason to record in the cluster history.</summary>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";
}
