using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Cancels a running database move or rollback.</summary>
[Cmdlet(VerbsLifecycle.Stop, "PgSwitchover", SupportsShouldProcess = true)]
[OutputType(typeof(void))]
public sealed class StopPgSwitchoverCommand : SwitchoverCmdlet
{
    /// <summary>The reason to record in the log and the report of the move.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "cancelled by an operator";

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Cancel the database move from {Switchover.Source} to {Switchover.Target}";
        if ((await pipeline.ShouldProcessAsync(change, change, "Stop-PgSwitchover")).Yes)
        {
            await Switchover.StopAsync(Reason, cancellationToken);
        }
    }
}
