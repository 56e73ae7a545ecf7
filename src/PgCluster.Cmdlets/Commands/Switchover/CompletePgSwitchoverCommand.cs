using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Completes a database move by stopping reverse replication.</summary>
[Cmdlet(VerbsLifecycle.Complete, "PgSwitchover", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(SwitchoverStatus))]
public sealed class CompletePgSwitchoverCommand : SwitchoverCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Complete the database move from {Switchover.Source} to {Switchover.Target}. "
            + "Reverse replication stops, and a rollback is no longer possible";
        if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Complete-PgSwitchover")).Yes)
        {
            await pipeline.WriteAsync(await Switchover.CompleteAsync(cancellationToken));
        }
    }
}
