using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Poolers;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Maintenance;

/// <summary>An operation that restarts servers one at a time, and stops at the first that does not come back.</summary>
internal abstract class RollingRestartOperation(ClusterScope cluster, string why, string actor) : ClusterOperation(cluster, why, actor)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private PoolerGroup? _poolers;
    private LeaderRecord? _leader;
    private int _synchronousBeforeRestart;
    private PlannedPause? _pause;
    private double? _pausedSeconds;

    protected string Primary => Plan.From!;

    private PoolerGroup Poolers => _poolers ?? throw new InvalidOperationException("the recheck step has not run yet");

    private PlannedPause Pause => _pause ?? throw new InvalidOperationException("the recheck step has not run yet");

    // An automatic failover in this term pauses under the same id. If the primary does not come back, the next leader can therefore
    // resume the poolers.
    private string PauseId =>
        PromotionPause.LeaseOf(_leader?.Term ?? throw new InvalidOperationException("the recheck step has not run yet"));

    // The agent enforces its own timeouts. This one only has to exceed them.
    private TimeSpan RestartStepTimeout => CheckpointTimeout + Options.RestartTimeout + Options.FollowTimeout;

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report with { NewPrimary = await LeaderNowAsync() ?? Primary, PausedSeconds = _pausedSeconds ?? report.PausedSeconds };
    }

    /// <summary>Adds the steps that acquire the lock and verify that <see cref="OperationPlan.Targets"/> can still be restarted.</summary>
    protected void LockAndRecheckSteps(ClusterView view)
    {
        LockStep();
        Step("recheck", "verify that the cluster has not changed since planning", null, Options.HealthCheckTimeout,
            Guarded(ct => RecheckAsync(PoolersToPause(view), ct)));
    }

    /// <param name="isIrreversible">False if the undo of an earlier step reverts the restarts.</param>
    protected void RestartSteps(ClusterView view, RestartSequence sequence, bool isIrreversible)
    {
        var poolers = PoolersToPause(view);
        string[] standbys =
            [.. view.Nodes.Where(n => n.Node is { Role: NodeRole.Standby, State: NodeState.Running, IsRemote: false }).Select(n => n.Name)];
        foreach (var (node, reason) in sequence.Nodes)
        {
            if (node == Primary)
            {
                Step(StepNames.Wait, "wait for sessions that would block the pause (other clients are served)", poolers,
                    PlannedPause.StepTimeout(Options), Guarded(ct => Pause.WaitForBlockersAsync(ct)));
                CheckpointStep(node);
                Step(StepNames.Pause, "pause the poolers (clients wait)", poolers, PlannedPause.StepTimeout(Options),
                    Guarded(ct => Pause.PauseAsync(PauseId, Actor, token => CheckpointAsync(node, token), ct)),
                    undo: ("resume the poolers", ct => ResumeAsync(poolers, ct)));
            }

            Step(StepNames.Restart, $"restart {node}: {reason}", [node], RestartStepTimeout, _ => RestartAsync(node),
                lasting: isIrreversible);

            // After the last restart, nothing is left that a cancellation could prevent.
            var isLast = isIrreversible && node == sequence.Nodes[^1].Node;
            if (node == Primary)
            {
                Step(StepNames.Resume, "resume the poolers", poolers, Options.ResumeTimeout, ct => ResumeAsync(poolers, ct),
                    ignoresCancellation: isLast);
                Step("stream", $"wait until the standbys stream from {node} again and synchronous replication is restored", standbys,
                    Options.FollowTimeout, Guarded(ct => StreamAsync(standbys, ct)), ignoresCancellation: isLast);
            }
            else
            {
                Step("stream", $"wait until {node} streams again and synchronous replication is restored", [node],
                    Options.FollowTimeout, Guarded(ct => StreamAsync([node], ct)), ignoresCancellation: isLast);
            }
        }
    }

    /// <summary>
    /// Throws if the planned primary is no longer the leader. The plan restarts standbys without pausing the poolers, and after a failover
    /// one of them is the primary.
    /// </summary>
    protected async Task VerifyLeaderAsync(CancellationToken cancellationToken)
    {
        var leader = await Store.GetLeaderAsync(cancellationToken);
        if (leader?.Node != Primary)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"{leader?.Node ?? "no node"} is the leader now, but the plan expects {Primary}");
        }

        _leader ??= leader;
    }

    private static string[] PoolersToPause(ClusterView view) =>
        [.. FailoverChecks.PoolersInUse(view).Where(p => p.ShouldPause).Select(p => p.Name)];

    /// <summary>The current leader; null when there is none or etcd does not respond.</summary>
    private async Task<string?> LeaderNowAsync()
    {
        using var budget = new CancellationTokenSource(Config.Etcd.Timeout, Time);
        try
        {
            return (await Store.GetLeaderAsync(budget.Token))?.Node;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            return null;
        }
    }

    private async Task<string> RecheckAsync(string[] toPause, CancellationToken cancellationToken)
    {
        await VerifyLeaderAsync(cancellationToken);
        _poolers = await PoolerGroup.FindAsync(Store, Peers, Config, cancellationToken);
        _pause = new(Cluster, Primary, _poolers, toPause, Token, BlockerPolicy.Wait);
        var redirect = await Store.GetRedirectAsync(cancellationToken);

        // A pooler that the plan does not pause would lose its connections. That does not matter if a database move has pointed the poolers
        // to a server outside the cluster.
        if (Plan.Targets.Contains(Primary) && redirect is not { PointsOutsideCluster: true })
        {
            await _poolers.RefuseUnplannedAsync(toPause, Options, Time, cancellationToken);
        }

        foreach (var name in Plan.Targets)
        {
            var server = await ServerOfAsync(name, cancellationToken);
            if (!server.RunsAsIntended || (server.Role == NodeRole.Primary) != (name == Primary))
            {
                throw new PgClusterException(
                    Reason.PlanStale, $"{name} is now {server.Role} and {server.State}: {server.Evidence}") { Target = name };
            }
        }

        return $"{Primary} is the leader, and all nodes to restart are running";
    }

    private async Task<string> ResumeAsync(string[] poolers, CancellationToken cancellationToken)
    {
        var now = await Store.GetLeaderAsync(cancellationToken);
        if (now?.Term != _leader!.Term)
        {
            return $"{Primary} is no longer the leader; {now?.Node ?? "the next leader"} will resume the poolers";
        }

        var resumed = await Poolers.ResumeAsync(poolers, PauseId, cancellationToken);
        _pausedSeconds = Pause.AttemptedAt == 0 ? 0 : Time.GetElapsedTime(Pause.AttemptedAt).TotalSeconds;
        return string.Create(CultureInfo.InvariantCulture, $"{resumed}, {_pausedSeconds * 1000:0} ms after the pause began");
    }

    /// <summary>
    /// Has the node's agent restart its server. Neither cancellation nor the loss of the lock interrupts the call: the agent always starts
    /// a server that it has stopped, and the next step must wait for that.
    /// </summary>
    protected async Task<string> RestartAsync(string node)
    {
        using var budget = new CancellationTokenSource(RestartStepTimeout, Time);
        await VerifyLeaderAsync(budget.Token);

        // Remember how many synchronous standbys StreamAsync must wait for. Clients wait while the primary restarts, so an earlier count is
        // reused for it.
        if (node != Primary || _synchronousBeforeRestart == 0)
        {
            _synchronousBeforeRestart = await CountSynchronousAsync(budget.Token);
        }

        await Peers.Node(node).RestartServerAsync(Token, budget.Token);
        var now = await ServerOfAsync(node, budget.Token);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"postmaster pid {now.PostmasterPid}"
                + $"{(now.PendingSettings.Count > 0 ? $"; {now.PendingSettings.Count} settings still need a restart" : "")}");
    }

    /// <summary>Waits until these standbys stream, and the primary has as many synchronous standbys as before the restart.</summary>
    protected async Task<string> StreamAsync(string[] standbys, CancellationToken cancellationToken)
    {
        while (true)
        {
            var primary = await ServerOfAsync(Primary, cancellationToken);
            var missing = await NotStreamingAsync(standbys, primary, cancellationToken);
            var synchronous = Synchronous(primary);
            if (missing.Length == 0 && synchronous >= _synchronousBeforeRestart)
            {
                return string.Create(
                    CultureInfo.InvariantCulture,
                    $"{string.Join(", ", standbys)} {(standbys.Length == 1 ? "streams" : "stream")}, {synchronous} synchronous");
            }

            await Task.Delay(PollInterval, Time, cancellationToken);
        }
    }

    private async Task<int> CountSynchronousAsync(CancellationToken cancellationToken) =>
        Synchronous(await ServerOfAsync(Primary, cancellationToken));

    private static int Synchronous(PostgresStatus primary) =>
        primary.Standbys.Count(s => s.SyncState is SyncState.Sync or SyncState.Quorum);
}
