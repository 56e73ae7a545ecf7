using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Streams changes of the primary, and warns of split brain.</summary>
[Cmdlet(VerbsCommon.Watch, "PgPrimary")]
[OutputType(typeof(PrimaryChange))]
public sealed class WatchPgPrimaryCommand : WatchCmdlet
{
    private protected override async Task WatchAsync(
        ClusterConnection cluster, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Watching the primary of cluster '{cluster.Name}'.");
        await foreach (var change in cluster.WatchPrimaryAsync(pipeline.Warning, cancellationToken))
        {
            if (change.Kind == PrimaryChangeKind.SplitBrain)
            {
                pipeline.Warning($"Split brain in cluster '{cluster.Name}': {change.Evidence}");
            }

            await pipeline.WriteAsync(change);
        }
    }
}
