using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the cluster's pg_hba.conf rules in order.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterAccess")]
[OutputType(typeof(ClusterAccessRule))]
public sealed class GetPgClusterAccessCommand : ClusterCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var rule in await Client.Settings.GetAccessAsync(cancellationToken))
        {
            await pipeline.WriteAsync(rule);
        }
    }
}
