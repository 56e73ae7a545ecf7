using System.Globalization;
using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Restarts PgBouncer without disconnecting its clients.</summary>
[Cmdlet(VerbsLifecycle.Restart, "PgPooler", SupportsShouldProcess = true)]
[OutputType(typeof(PoolerRestart))]
public sealed class RestartPgPoolerCommand : PoolerCmdlet
{
    // After one piped pooler fails, the remaining ones are not restarted.
    private bool _failed;

    /// <inheritdoc cref="SuspendPgPoolerCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Pooler")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("pooler")]
    [ArgumentCompleter(typeof(PoolerCompleter))]
    public string[] Name { get; set; } = [];

    /// <summary>
    /// Restarts the pooler even if some clients will see errors. TLS clients are disconnected, and prepared statements are lost. A rolling
    /// restart disconnects the clients that remain after 30 seconds.
    /// </summary>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var pooler in await FindAsync(Name, pipeline, cancellationToken))
        {
            if (_failed)
            {
                pipeline.Warning($"Pooler '{pooler.Name}' was skipped because the restart of an earlier pooler failed.");
                continue;
            }

            try
            {
                await RestartAsync(pooler, pipeline, cancellationToken);
            }
            catch (PgClusterException e)
            {
                _failed = true;
                var remedy = e.Reason == Reason.LockHeld && pooler.Lease is not null
                    ? $"wait until the pause expires, or run Resume-PgPooler {pooler.Name}"
                    : null;
                await pipeline.WriteErrorAsync(ErrorTable.ToRecord(e, pooler.Name, remedy));
            }
        }
    }

    private async Task RestartAsync(PoolerInfo pooler, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var plan = await Client.Poolers.PlanRestartAsync(pooler, Force, cancellationToken);
        var lost = (plan.Dropped, plan.LosePrepared) switch
        {
            (0, 0) => "",
            (var dropped, 0) => string.Create(CultureInfo.InvariantCulture, $"; {dropped} TLS clients will be disconnected"),
            (var dropped, var prepared) => string.Create(
                CultureInfo.InvariantCulture,
                $"; {dropped} TLS clients will be disconnected, and {prepared} clients will lose their prepared statements"),
        };
        var rolling = plan.Rolling ? $" have moved to the other processes on its port{(Force ? " or were disconnected" : "")}" : "";
        var change = string.Create(
            CultureInfo.InvariantCulture,
            $"Restart pooler '{pooler.Name}' of cluster '{pooler.Cluster}' (process {plan.OldPid}, {plan.OldVersion}, "
            + $"{plan.Program}) {(plan.Rolling ? "after" : "and transfer")} its {plan.Clients} clients{rolling}{lost}");
        if (!(await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Restart-PgPooler")).Yes)
        {
            return;
        }

        if (lost.Length > 0)
        {
            pipeline.Warning($"Pooler '{pooler.Name}' has {plan.Clients} clients{lost}.");
        }

        await pipeline.WriteAsync(await Client.Poolers.RestartAsync(pooler, Force, cancellationToken));
    }
}
