using System.Globalization;
using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Pauses poolers, so that their clients wait.</summary>
[Cmdlet(VerbsLifecycle.Suspend, "PgPooler", SupportsShouldProcess = true)]
[OutputType(typeof(PoolerInfo))]
public sealed class SuspendPgPoolerCommand : PoolerCmdlet
{
    // Poolers come one by one through the pipeline, and are paused together.
    private readonly Dictionary<PgClusterSession, List<PoolerInfo>> _chosen = [];

    /// <summary>The poolers, as names or objects. At least one pooler must match.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Pooler")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("pooler")]
    [ArgumentCompleter(typeof(PoolerCompleter))]
    public string[] Name { get; set; } = [];

    /// <summary>The maximum number of seconds to wait for a pooler to pause. The default is <c>failover.pause_timeout</c>.</summary>
    [Parameter]
    [ValidateRange(1, 3600)]
    [Duration(InSeconds = true)]
    public double? TimeoutSec { get; set; }

    /// <summary>
    /// The number of seconds after which a pooler resumes automatically. It must be greater than the timeout. The default is
    /// <c>failover.pause_expiry</c>.
    /// </summary>
    [Parameter]
    [ValidateRange(1, 3600)]
    [Duration(InSeconds = true)]
    public double? ExpirySec { get; set; }

    /// <summary>Returns the new state of the poolers.</summary>
    [Parameter]
    public SwitchParameter PassThru { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (TimeoutSec >= (ExpirySec ?? Client.PauseExpiry.TotalSeconds))
        {
            var expiry = ExpirySec is null
                ? $"failover.pause_expiry ({DurationText.Format(Client.PauseExpiry)})"
                : $"-ExpirySec {ExpirySec}";
            throw new PgClusterException(
                Reason.InvalidArgument,
                $"-TimeoutSec {TimeoutSec} must be less than {expiry}, or the pause could expire before it takes effect")
            {
                Target = nameof(TimeoutSec),
                Remedy = "use a shorter -TimeoutSec or a longer -ExpirySec",
            };
        }

        if (!_chosen.TryGetValue(Session, out var chosen))
        {
            _chosen[Session] = chosen = [];
        }

        foreach (var pooler in (await FindAsync(Name, pipeline, cancellationToken)).Where(p => chosen.All(c => c.Name != p.Name)))
        {
            var change = string.Create(
                CultureInfo.InvariantCulture,
                $"Pause pooler '{pooler.Name}' of cluster '{pooler.Cluster}' ({pooler.State}, {pooler.Clients} clients, "
                    + $"points to {pooler.PointsTo ?? "an unknown server"})");
            if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Suspend-PgPooler")).Yes)
            {
                chosen.Add(pooler);
            }
        }
    }

    /// <inheritdoc/>
    protected override Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        // In parallel, because otherwise the first pause could expire before the last one takes effect.
        Task.WhenAll(_chosen.Select(c => SuspendAsync(c.Key, c.Value, pipeline, cancellationToken)));

    private async Task SuspendAsync(
        PgClusterSession session, List<PoolerInfo> chosen, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var cluster = session.Use();
        pipeline.Origin = session.Origin;
        var paused = await EachAsync(
            chosen,
            async pooler =>
            {
                var lease = await cluster.Poolers.SuspendAsync(
                    pooler, Caller.Name, Seconds(TimeoutSec), Seconds(ExpirySec), cancellationToken);
                pipeline.Verbose($"Pooler '{pooler.Name}' is paused until {lease.ExpiresAt:O} under lease {lease.Id}.");
            },
            pipeline,
            cancellationToken);
        if (PassThru && paused.Count > 0)
        {
            await WriteNowAsync(cluster, paused, pipeline, cancellationToken);
        }
    }

    private static TimeSpan? Seconds(double? seconds) => seconds is { } s ? TimeSpan.FromSeconds(s) : null;
}
