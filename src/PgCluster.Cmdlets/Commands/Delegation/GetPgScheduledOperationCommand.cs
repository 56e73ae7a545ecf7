using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the failovers and restarts that are scheduled.</summary>
[Cmdlet(VerbsCommon.Get, "PgScheduledOperation")]
[OutputType(typeof(ScheduledOperation))]
public sealed class GetPgScheduledOperationCommand : ClusterCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Reading the scheduled operations of cluster '{Session.Cluster}'.");
        foreach (var operation in await Client.Schedule.ListAsync(cancellationToken))
        {
            await pipeline.WriteAsync(operation);
        }
    }
}
