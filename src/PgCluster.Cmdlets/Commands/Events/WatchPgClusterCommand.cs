using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Streams the events of a cluster.</summary>
[Cmdlet(VerbsCommon.Watch, "PgCluster")]
[OutputType(typeof(ClusterEvent))]
public sealed class WatchPgClusterCommand : WatchCmdlet
{
    private protected override async Task WatchAsync(
        ClusterConnection cluster, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Watching cluster '{cluster.Name}'.");
        await foreach (var one in cluster.WatchAsync(cancellationToken))
        {
            await pipeline.WriteAsync(one);
        }
    }
}
