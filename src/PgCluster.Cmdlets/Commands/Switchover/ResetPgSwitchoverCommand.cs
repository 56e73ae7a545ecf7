using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Cancels a database move, removes its objects from both databases, and empties the target.</summary>
[Cmdlet(VerbsCommon.Reset, "PgSwitchover", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(SwitchoverStatus))]
public sealed class ResetPgSwitchoverCommand : SwitchoverCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Reset the database move from {Switchover.Source} to {Switchover.Target}, and delete the copied data from the target";
        if ((await pipeline.ShouldProcessAsync(change, change, "Reset-PgSwitchover")).Yes
            && await pipeline.ConfirmDisruptionAsync($"{change}\nContinue?"))
        {
            await Switchover.ResetAsync(cancellationToken);
            await pipeline.WriteAsync(await Switchover.GetStatusAsync(cancellationToken));
        }
    }
}
