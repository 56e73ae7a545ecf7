using System.Collections.Concurrent;
using System.Globalization;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Managers.Native;

/// <summary>The planned or forced failover under the native manager, where the agents stop and promote the servers.</summary>
internal sealed class NativeFailover(ClusterScope cluster, FailoverRequest request) : FailoverOperation(cluster, request)
{
    private static readonly TimeSpan LeasePollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan PrewarmTimeout = TimeSpan.FromMinutes(1);

    // The target has caught up when it replays the primary's current WAL within this time.
    private static readonly TimeSpan CaughtUpWithin = TimeSpan.FromMilliseconds(250);

    // The target catches up before the poolers are paused, so this long timeout delays no client.
    private static readonly TimeSpan RemoteCatchUpTimeout = TimeSpan.FromMinutes(10);

    // True in a forced failover while a node still holds the leader lease. That node's agent must kill its server first.
    private bool _fences;
    // True if a planned move to another site leaves etcd in the old site. The report then says how to move etcd.
    private bool _leavesStoreBehind;

    // Both are null except in a forced move between sites.
    private LastLeader? _lostLeader;
    private SiteLoss? _loss;

    private string From => Plan.From!;

    protected override void AddSteps(ClusterView view, string target)
    {
        var cascading = Config.AreApart(target, Plan.From) ? [] : Cascading(view, target, Plan.Forced);

        string[] standbys = [.. view.Nodes.Where(n => IsRepointedAfterPromotion(view, n, target)).Select(n => n.Name)];
        LockStep("acquire the cluster lock and record the operation in etcd");
        _fences = Plan.Forced && view.Leader is not null;
        if (_fences)
        {
            Step("fence", $"wait until the agent of {From} has killed PostgreSQL and released the leader lease", [From],
                Options.MigrateTimeout,
                Guarded(UntilFencedAsync));
        }
        else if (Plan.Forced)
        {
            // The plan cannot know which agents will be promised: one that restarts before the run assumes a promise.
            string[] agents = [.. view.Nodes.Where(n => n.Answers).Select(n => n.Name)];
            Step("fence", "wait until any promises to the last leader have expired (leader.failsafe)", agents,
                Config.Leader.Ttl + Options.MigrateTimeout, Guarded(ct => UntilPromisesExpireAsync(agents, ct)));
        }

        if (Plan.Forced && view.Nodes.Any(n => n.Name == target && n.Node.IsRemote))
        {
            _lostLeader = view.LastLeader;
            Step("fetch", $"let {target} replay any newer WAL from the archive", [target], RepositoryCatchUp.Timeout,
                Guarded(ct => new RepositoryCatchUp(Peers.Node(target), Time).RunAsync(Token, ct)));
        }

        _leavesStoreBehind = !Plan.Forced && Request.Site is { } site && SiteMoveChecks.LeavesStoreBehind(view, site);
        RecheckStep(RecheckNodesAsync);
        if (Plan.Forced)
        {
            PauseStep();
        }
        else
        {
            Step("prewarm", $"load the cached pages of {From} on {target}, where pg_prewarm is installed", [target],
                PrewarmTimeout + Options.HealthCheckTimeout, Guarded(PrewarmAsync));
            WaitStep();
            Step(StepNames.Cascade, $"repoint the other standbys to {target} in advance", cascading, Options.FollowTimeout,
                Guarded(ct => CascadeAsync(cascading, ct)),
                undo: ($"repoint the standbys to {From}", ct => FollowAsync(cascading, From, ct)));
            CheckpointStep(From);
            Step("replay", $"wait until {target} has caught up, and cancel the queries that block its replay", [target],
                Config.AreApart(From, target) ? RemoteCatchUpTimeout : Options.FollowTimeout, Guarded(CatchUpAsync));
            PauseStep(async ct =>
            {
                await CheckpointAsync(From, ct);
                await CatchUpAsync(ct);
            });
            Step(StepNames.Stop, $"stop {From} (fast shutdown)", [From], Options.MigrateTimeout,
                Guarded(StopAsync), undo: ($"restart {From} as the primary", RestartAsync));
            Step("prove", $"verify that {target} has replayed the shutdown checkpoint of {From}", [target], Options.MigrateTimeout,
                Guarded(ProveAsync));
        }

        Step(StepNames.Promote, $"promote {target} and publish its address in etcd", [target], Options.MigrateTimeout,
            Guarded(PromoteAsync), pointOfNoReturn: true);
        ResumeSteps();
        Step(StepNames.Follow, $"configure the other nodes as standbys of {target}", standbys, Options.FollowTimeout,
            ct => FollowAsync(standbys, target, ct), isRetried: true);
    }

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);
        if (Promotion is null)
        {
            return report;
        }

        if (_loss is { } loss)
        {
            var nextStep = $"when the site {Config.SiteOf(_lostLeader?.Node)} has returned, run Get-PgLostWrite";

            // The lost site may have written more than its last record says, so no loss is known to be zero.
            var missingBytes = loss.MissingBytes > 0 ? loss.MissingBytes : null;
            return report with { LastCommitAt = loss.LastCommitAt, MissingBytes = missingBytes, NextStep = nextStep };
        }

        return report with { NextStep = _leavesStoreBehind ? SiteMoveChecks.MoveStore : null };
    }

    protected override async Task<string> LockAsync(CancellationToken cancellationToken)
    {
        var held = await base.LockAsync(cancellationToken);
        var decision = new OperationDecision(Plan.Id, DecisionState.Running, Plan.From, Target.Name)
        {
            Site = Request.Site,
            Fences = _fences ? true : null,
            Waivers = (Plan.Forced, Request.AllowDataLoss) switch
            {
                (true, true) => [Waiver.UnprovenStop, Waiver.DataLoss],
                (true, false) => [Waiver.UnprovenStop],
                _ => [],
            },
        };
        var announced = await Store.CommitAsync(
            [new StoreCondition.CreateRevisionIs(Token.LockKey, Token.LockRevision)],
            [decision.Put()],
            cancellationToken);
        return announced.Succeeded
            ? held
            : throw new PgClusterException(Reason.LockLost, "the cluster lock was lost before the operation was recorded in etcd");
    }

    protected override async Task<string> UnlockAsync(CancellationToken cancellationToken)
    {
        string released;
        try
        {
            // If the decision stayed Running, the old primary's agent would wait for the operation to expire.
            if (WasLocked && Promotion is null)
            {
                await AbandonAsync(cancellationToken);
            }
        }
        finally
        {
            released = await base.UnlockAsync(cancellationToken);
        }

        return released;
    }

    /// <summary>
    /// The standbys that can be repointed to the target before the primary stops. That is safe only if the target alone satisfies the
    /// synchronous policy, so that no commit blocks. Nodes that are out of service are skipped, and so are delayed standbys,
    /// which would not reconnect.
    /// </summary>
    private static string[] Cascading(ClusterView view, string target, bool forced)
    {
        if (forced || view.Primary?.Postgres is not { } primary)
        {
            return [];
        }

        var policy = SynchronousPolicyRecord.Parse(view.Primary.Name, view.Primary.Node.Timeline, primary.SynchronousStandbyNames);
        if (!IsSatisfiedBy(policy, target))
        {
            return [];
        }

        return
        [
            .. view.Nodes
                .Where(n => n.Name != target && n.Node is { Role: NodeRole.Standby, State: NodeState.Running, Suspended: null })
                .Where(n => !n.Node.IsRemote && !StreamsIndirectly(view, n) && n.Postgres?.ApplyDelayMs is not > 0)
                .Select(n => n.Name)
        ];
    }

    /// <summary>Whether the last step configures the node as a standby of the target.</summary>
    private bool IsRepointedAfterPromotion(ClusterView view, NodeObservation node, string target)
    {
        var agentAnswered = node.Postgres is not null;
        var isShutDownForMaintenance = node.Node.Suspended is not null && !node.AcceptsConnections;
        if (node.Name == target || !agentAnswered || isShutDownForMaintenance)
        {
            return false;
        }

        if (Plan.Forced)
        {
            // A crashed primary is left out. It must be repaired first, because it may have WAL that the new primary lacks.
            return node.Node.Role == NodeRole.Standby && !Config.AreApart(node.Name, target);
        }

        if (StreamsIndirectly(view, node))
        {
            return false;
        }

        // IsRemote refers to the site of the old primary. A node is left out only if it is at the site of neither the old nor the new one.
        var isAtTargetSite = !Config.AreApart(node.Name, target);
        return isAtTargetSite || !node.Node.IsRemote;
    }

    /// <summary>A cascading standby gets the new timeline through its upstream, so it is not repointed.</summary>
    private static bool StreamsIndirectly(ClusterView view, NodeObservation node) =>
        node is { MayCascade: true, Node.Upstream: { } upstream } && upstream != view.Primary?.Name;

    /// <summary>Whether commits can continue with only this standby: they wait for no standby, or for one that may be this one.</summary>
    private static bool IsSatisfiedBy(SynchronousPolicyRecord policy, string standby) =>
        policy.Count == 0 || (policy.Count == 1 && (policy.Standbys.Contains(standby) || policy.Standbys.Contains("*")));

    /// <summary>
    /// Waits for the leader's agent to act on the recorded operation. If its server has started serving clients again, the agent keeps it
    /// running, and this step fails.
    /// </summary>
    private async Task<string> UntilFencedAsync(CancellationToken cancellationToken)
    {
        while (await Store.GetLeaderAsync(cancellationToken) is { } leader)
        {
            if (leader.Node != From)
            {
                throw new PgClusterException(
                    Reason.PlanStale, $"{leader.Node} has become the leader since the plan was created") { Target = leader.Node };
            }

            await Task.Delay(LeasePollInterval, Time, cancellationToken);
        }

        return $"{From} has released the leader lease";
    }

    private async Task<string> UntilPromisesExpireAsync(string[] nodes, CancellationToken cancellationToken)
    {
        await Time.WaitWhileAsync(
            async () => (await Task.WhenAll(nodes.Select(node => IsPromisedAsync(node, cancellationToken)))).Contains(true),
            Config.Agent.ProbeInterval / 4, cancellationToken);

        return "no agent confirms the last leader";
    }

    /// <summary>Asks the agent, because etcd has no report of one that has just started.</summary>
    private async Task<bool> IsPromisedAsync(string node, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(Options.HealthCheckTimeout, Time, cancellationToken);
        try
        {
            return (await Peers.Node(node).GetStatusAsync(limit.Token)).IsPromised == true;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            // Waiting only avoids a refusal. An agent that has promised refuses its vote and its promotion itself.
            return false;
        }
    }

    private async Task<string> RecheckNodesAsync(CancellationToken cancellationToken)
    {
        var target = Peers.Node(Target.Name).GetStatusAsync(cancellationToken);
        if (!Plan.Forced)
        {
            var primary = await ServerOfAsync(From, cancellationToken);
            if (primary is not { Role: NodeRole.Primary, State: NodeState.Running })
            {
                throw new PgClusterException(
                    Reason.PlanStale, $"{From} is no longer a running primary (role {primary.Role}, state {primary.State})")
                {
                    Target = From
                };
            }
        }

        var server = (await target).Postgres;
        var ready = server.State == NodeState.Running || (Plan.Forced && server.State == NodeState.NotStreaming);
        if (server.Role != NodeRole.Standby || !ready)
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"{Target.Name} is no longer a running standby (role {server.Role}, state {server.State}): {server.Evidence}")
            {
                Target = Target.Name
            };
        }

        // Since the plan was created, the old primary may have run again and acknowledged commits that only another standby has.
        if (Plan.Forced && !Request.AllowDataLoss
            && await new DataLossCheck(Store, Peers, Config, Time, Target.Name)
                .FindRiskAsync(await target, Plan.From, cancellationToken) is { } risk)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"the failover could now lose acknowledged commits: {risk}") { Target = Target.Name };
        }

        _loss = _lostLeader is null ? null : SiteLoss.Of(Target.Name, server, _lostLeader);
        return string.Create(CultureInfo.InvariantCulture, $"etcd revision {Plan.Revision}, {Target.Name} has replayed {server.ReplayLsn}");
    }

    /// <summary>This is only an optimization, so it never fails the failover.</summary>
    private async Task<string> PrewarmAsync(CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(PrewarmTimeout, Time, cancellationToken);
        try
        {
            return await Peers.Node(Target.Name).PrewarmAsync(Token, From, limit.Token) is { } pages
                ? string.Create(CultureInfo.InvariantCulture, $"loaded {pages} pages")
                : "skipped: no database has the extension pg_prewarm";
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return limit.IsOver ? $"stopped after {DurationText.Format(PrewarmTimeout)}" : $"skipped: {e.Message}";
        }
    }

    /// <summary>Waits until the target is close behind the primary, or is no longer getting closer.</summary>
    private async Task<string> CatchUpAsync(CancellationToken cancellationToken)
    {
        var previousWait = TimeSpan.MaxValue;
        while (true)
        {
            var primary = await ServerOfAsync(From, cancellationToken);
            var flushed = (primary.Role == NodeRole.Primary && primary.State == NodeState.Running ? primary.FlushLsn ?? primary.Lsn : null)
                ?? throw new PgClusterException(Reason.PlanStale, $"{From} is no longer a running primary: {primary.Evidence}");
            var began = Time.GetTimestamp();

            // The agent waits until the replay is beyond the given position. An idle primary's standby only reaches the flushed one.
            var replayed = await WaitForReplayAsync(new(flushed.Value - 1), cancellationToken);
            var took = Time.GetElapsedTime(began);
            if (took < CaughtUpWithin || took >= previousWait)
            {
                return $"{Target.Name} has replayed {replayed}";
            }

            previousWait = took;
        }
    }

    private Task<Lsn> WaitForReplayAsync(Lsn position, CancellationToken cancellationToken)
    {
        var agent = Peers.Node(Target.Name);
        return Config.AreApart(From, Target.Name)
            ? new RemoteReplayWait(Target.Name, agent, Options, Time).RunAsync(Token, position, cancellationToken)
            : agent.WaitForReplayAsync(Token, position, cancellationToken);
    }

    private async Task<string> StopAsync(CancellationToken cancellationToken)
    {
        Shutdown = await Peers.Node(From).StopPrimaryAsync(Token, Target.Name, PauseLeft, cancellationToken);
        return Shutdown.Clean
            ? string.Create(CultureInfo.InvariantCulture, $"shutdown checkpoint at {Shutdown.CheckpointLsn}, timeline {Shutdown.Timeline}")
            : throw new PgClusterException(Reason.PostgresUnavailable, $"{Plan.From} did not shut down cleanly") { Target = Plan.From };
    }

    private async Task<string> RestartAsync(CancellationToken cancellationToken)
    {
        await Peers.Node(From).RestartPrimaryAsync(Token, cancellationToken);
        return $"{Plan.From} is the primary again";
    }

    private async Task<string> ProveAsync(CancellationToken cancellationToken)
    {
        var replayed = await Peers.Node(Target.Name).WaitForReplayAsync(Token, Shutdown!.CheckpointLsn, cancellationToken);
        return $"{Target.Name} has replayed {replayed}, past the shutdown checkpoint at {Shutdown.CheckpointLsn}";
    }

    private async Task<string> PromoteAsync(CancellationToken cancellationToken)
    {
        try
        {
            return Promoted(await Peers.Node(Target.Name).PromoteAsync(Token, cancellationToken));
        }
        catch (PgClusterException e) when (e.Reason is Reason.PlanStale or Reason.LockLost or Reason.TargetNotEligible
            or Reason.OldPrimaryStillRunning or Reason.DataLossNotAllowed)
        {
            // The agent returns these reasons only if the decision was not written, so an undo is safe.
            throw e.AsUndoSafe();
        }
        catch (Exception e)
        {
            // The agent may or may not have written the decision. An attempt to abandon the operation settles that either way.
            using var limit = new CancellationTokenSource(Options.LockTimeout, Time);
            if (await AbandonAsync(limit.Token))
            {
                throw new PgClusterException(
                    Reason.PlanStale, $"{Target.Name} was not promoted, and the operation was abandoned: {e.Message}", e)
                {
                    Target = Target.Name,
                    Remedy = $"check the agent's log on {Target.Name}, then run the failover again",
                    IsUndoSafe = true,
                };
            }

            if (e is OperationCanceledException)
            {
                throw new PgClusterException(
                    Reason.StepTimeout, $"{Target.Name} acquired the leader lease, but its agent did not confirm the promotion in time",
                    e) { Target = Target.Name };
            }

            throw;
        }
    }

    /// <summary>Decides in favor of the old primary. Returns false if the target has already won the decision.</summary>
    private async Task<bool> AbandonAsync(CancellationToken cancellationToken)
    {
        var decision = await DecisionLog.DecideAsync(Store, Plan.Id, DecisionState.Abandoned, 0, [], cancellationToken);
        Primary = decision.State == DecisionState.Promoted ? Plan.To : FormerPrimary;
        return decision.State != DecisionState.Promoted;
    }

    private async Task<string> CascadeAsync(string[] nodes, CancellationToken cancellationToken)
    {
        // The leader may have changed its synchronous standbys since the plan. It records them in etcd before it enforces them, so this
        // read shows the policy that is, or is about to be, in force.
        if (await Store.GetSynchronousAsync(cancellationToken) is { } policy && !IsSatisfiedBy(policy, Target.Name))
        {
            return "skipped: commits wait for these standbys";
        }

        // This is only an optimization. A standby that cannot cascade quickly is repointed after the promotion, like any other.
        using var limit = new TimeLimit(Options.FollowTimeout / 6, Time, cancellationToken);
        try
        {
            return await FollowAsync(nodes, Target.Name, limit.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return $"skipped: {e.Message}; {await FollowAsync(nodes, From, cancellationToken)}";
        }
    }

    private async Task<string> FollowAsync(string[] nodes, string upstreamName, CancellationToken cancellationToken)
    {
        var upstream = AddressOf(upstreamName);
        var notesOnSkipped = new ConcurrentDictionary<string, string>(StringComparer.Ordinal);
        await AtOnce.EachAsync(nodes, async name =>
        {
            try
            {
                await Peers.Node(name).FollowAsync(Token, upstream, cancellationToken);
            }
            catch (PgClusterException e) when (e.Reason == Reason.AgentUnreachable)
            {
                // A node that is out of service may have been shut down since the plan was created.
                if (!(await NodeSuspensions.ReadAsync(Store, cancellationToken)).TryGetValue(name, out var suspension))
                {
                    throw;
                }

                notesOnSkipped[name] = $"; {name} does not respond ({suspension})";
            }
        });
        var repointed = notesOnSkipped.Count == nodes.Length ? "none" : string.Join(", ", nodes.Except(notesOnSkipped.Keys));
        return $"streaming from {upstreamName}: {repointed}" + string.Concat(notesOnSkipped.Values);
    }
}
