using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Waits for a planned failover, restart or drain that an agent is running, and returns its report.</summary>
[Cmdlet(VerbsLifecycle.Wait, "PgOperation")]
[OutputType(typeof(OperationReport))]
public sealed class WaitPgOperationCommand : ClusterCmdlet
{
    /// <summary>The id of the operation, which may have finished. The default is the operation that is running.</summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    public string? Id { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var report = await Client.WaitForOperationAsync(
            Id, plan => new OperationProgress(pipeline, plan, $"Operation {plan.Kind} of {plan.Cluster}"), cancellationToken);
        if (report is null)
        {
            pipeline.Verbose($"No operation is running in cluster '{Session.Cluster}'.");
            return;
        }

        await pipeline.WriteAsync(report);
    }
}
