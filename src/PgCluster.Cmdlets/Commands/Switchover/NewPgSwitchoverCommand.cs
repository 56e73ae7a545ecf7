using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Prepares a database move and saves its options.</summary>
[Cmdlet(VerbsCommon.New, "PgSwitchover", SupportsShouldProcess = true)]
[OutputType(typeof(SwitchoverStatus))]
public sealed class NewPgSwitchoverCommand : SwitchoverOptionsCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var switchover = Switchover;
        var change = $"Prepare a database move from {switchover.Source} to {switchover.Target}: "
            + "create schema pgcluster_switchover in both databases";
        if ((await pipeline.ShouldProcessAsync(change, change, "New-PgSwitchover")).Yes)
        {
            await pipeline.WriteAsync(await switchover.DefineAsync(Options, cancellationToken));
        }
    }
}
