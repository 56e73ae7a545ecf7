using System.Globalization;
using PgCluster.Engine.Features.Archive;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Managers.Native;

/// <summary>
/// Decides whether a failover may run, and to which node. It is a pure function of the view. The failover is planned if a primary is
/// running, and forced otherwise.
/// </summary>
internal static class NativeFailoverChecks
{
    public static OperationPlan Assess(ClusterView view, FailoverRequest request, FailoverConfig options)
    {
        var forced = !view.RunningPrimaries.Any();
        var from = forced ? view.PublishedNode : view.Primary;
        var candidates = CandidateRule.Judge(view.Nodes, from, forced, options.MaxLag, request.Site, view.ExternalSlots);
        var target = request.Target ?? candidates.FirstOrDefault(c => c.Eligible)?.Node;

        // A forced move to another site that has no eligible standby has its own explanation. Null in every other case.
        var noTargetInSiteCheck = forced && target is null && request.Site is { } site
            ? SiteMoveChecks.FindNoTarget(SiteOutlook.Of(view, site))
            : null;
        PreflightCheck[] checks =
        [
            CommonChecks.Quorum(view),
            CommonChecks.LockFree(view, request.HeldLockKey),
            .. forced ? ForcedChecks(view, request, from, target) : PlannedChecks(view, request, options, from, target),

            // One check describes the target. A problem with its site takes precedence over the general check.
            SiteMoveChecks.CheckTarget(view, request) ?? noTargetInSiteCheck ?? FailoverChecks.Target(request, candidates, target),
            .. SiteMoveChecks.Run(view, request, target, forced),
            .. FailoverChecks.Redirected(view),
            .. FailoverChecks.PoolersInUse(view).Select(p => FailoverChecks.Pooler(view, p, from, forced, request)),
            .. FailoverChecks.Proxies(view, forced, request),
        ];
        return view.Judged(OperationKinds.Failover, checks) with
        {
            From = from?.Name,
            To = target,
            Forced = forced,
            Candidates = candidates,
            Blockers = view.Blockers,
            Nodes = [.. view.Nodes.Select(n => n.Node)]
        };
    }

    private static IEnumerable<PreflightCheck> PlannedChecks(
        ClusterView view, FailoverRequest request, FailoverConfig options, NodeObservation? primary, string? target)
    {
        // At least one primary is running in a planned failover, so the view names none only if there are several.
        if (primary is null)
        {
            yield return new("OnePrimary", CheckStatus.Failed,
                $"more than one node is running as a primary: {string.Join(", ", view.RunningPrimaries.Select(n => n.Name))}",
                "stop the primary that is on the older timeline", Reason.SplitBrain);
            yield break;
        }

        yield return new("OnePrimary", CheckStatus.Passed,
            string.Create(CultureInfo.InvariantCulture, $"{primary.Name} is the primary on timeline {primary.Node.Timeline}"));

        yield return FailoverChecks.Published(view, primary);
        foreach (var check in FailoverChecks.Agents(view, request, target))
        {
            yield return check;
        }

        var synchronous = view.Nodes.Where(n => n.Node.SyncState is SyncState.Sync or SyncState.Quorum).Select(n => n.Name).ToArray();
        var policy = primary.Postgres?.SynchronousStandbyNames ?? "";
        yield return SynchronousStandby(policy, synchronous);

        foreach (var check in FailoverSideEffects.Checks(view, primary, target, request))
        {
            yield return check;
        }

        yield return ArchiveChecks.BeforeFailover(primary, view.Nodes.FirstOrDefault(n => n.Name == target), options);
        yield return FailoverChecks.PauseBlockers(view, request.BlockerPolicy, options);
    }

    /// <param name="policy">The primary's synchronous_standby_names.</param>
    /// <param name="connected">The synchronous standbys that are connected to the primary.</param>
    private static PreflightCheck SynchronousStandby(string policy, string[] connected)
    {
        if (policy.Length == 0)
        {
            return new("SynchronousStandby", CheckStatus.Warning, "synchronous_standby_names is empty, so replication is asynchronous",
                "configure synchronous standbys (see synchronous.mode), so that the loss of the primary loses no commits");
        }

        if (connected.Length == 0)
        {
            return new("SynchronousStandby", CheckStatus.Failed,
                $"no synchronous standby is connected (synchronous_standby_names = '{policy}')",
                "start or repair a synchronous standby; commits are blocked until one connects", Reason.NoEligibleCandidate);
        }

        return new("SynchronousStandby", CheckStatus.Passed,
            $"synchronous standbys: {string.Join(", ", connected)} (synchronous_standby_names = '{policy}')");
    }

    /// <param name="old">The node that etcd publishes as the primary; null if there is none.</param>
    private static IEnumerable<PreflightCheck> ForcedChecks(ClusterView view, FailoverRequest request, NodeObservation? old, string? target)
    {
        if (request.Force)
        {
            yield return new("ForceGiven", CheckStatus.Passed, "no primary is running, and -Force was specified");
        }
        else
        {
            var stateOfOld = old is null ? "" : $"; {old.Name} is {old.Node.State}: {old.Node.Evidence}";
            yield return new("ForceGiven", CheckStatus.Failed, $"no node is running as a primary{stateOfOld}",
                "if the primary cannot be restarted, run Invoke-PgFailover -Force", Reason.ForceRequired);
        }

        // The old primary may still hold the lease while its server hangs or is in recovery. If its agent answers, that agent can kill
        // the server and release the lease. The operation's step "fence" waits for that.
        var oldPrimaryWithLease = view.Nodes.FirstOrDefault(n => n.Name == view.Leader?.Node && n.Name == old?.Name);
        var canBeFenced = oldPrimaryWithLease?.Postgres is { State: NodeState.Unknown or NodeState.Starting, Restoring: false };
        yield return OldPrimaryGone(view, old, canBeFenced);

        if (view.Leader is not { } leader)
        {
            yield return new("LeaseEnded", CheckStatus.Passed, "no node holds the leader lease");
        }
        else if (canBeFenced)
        {
            yield return new("LeaseEnded", CheckStatus.Warning, $"{leader.Node} holds the leader lease: {old!.Node.Evidence}",
                "its agent will kill PostgreSQL and release the lease first", Reason.OldPrimaryStillRunning);
        }
        else
        {
            yield return new("LeaseEnded", CheckStatus.Failed, $"{leader.Node} still holds the leader lease, so it may be accepting writes",
                "wait until the lease expires, at most leader.ttl after its last renewal", Reason.OldPrimaryStillRunning);
        }

        yield return EveryCommit(view, request, old?.Name, target);
    }

    /// <summary>Checks that the promotion would not create a second primary.</summary>
    private static PreflightCheck OldPrimaryGone(ClusterView view, NodeObservation? old, bool canBeFenced)
    {
        const string Name = "OldPrimaryGone";
        const string StopIt = "stop that server or start its agent; a promotion now would create a second primary";

        // The published node may already run as a standby, for example after a promotion that failed.
        var mayKeepResponding = canBeFenced || CommitQuorum.IsStandby(old?.Postgres);
        if (view.PublishedPrimaryAnswers && !mayKeepResponding)
        {
            return new(Name, CheckStatus.Failed, $"PostgreSQL on {old?.Name} still responds at {view.PublishedPrimary?.Value}",
                StopIt, Reason.OldPrimaryStillRunning);
        }

        // If the agent of the last leader does not answer, its server may still run. Only other hosts can tell.
        if (view.Nodes.FirstOrDefault(n => n.Name == view.LastLeader?.Node && !AgentAnswered(n))?.Name is { } silentLeader)
        {
            if (view.LastLeaderSeenBy.Count > 0)
            {
                return new(Name, CheckStatus.Failed,
                    $"PostgreSQL on {silentLeader} still responds to {string.Join(", ", view.LastLeaderSeenBy)}", StopIt,
                    Reason.OldPrimaryStillRunning);
            }

            if (view.LastLeader!.MayStillRun)
            {
                return new(Name, CheckStatus.Warning,
                    $"{silentLeader} does not respond, but its software watchdog was disarmed, so it may still be running",
                    $"make sure that PostgreSQL on {silentLeader} is stopped, or power off its host", Reason.OldPrimaryStillRunning);
            }
        }

        if (old is null)
        {
            return new(Name, CheckStatus.Passed, "no primary has ever been published in etcd");
        }

        if (mayKeepResponding)
        {
            var detail = canBeFenced ? $"state {old.Node.State}" : $"role {old.Node.Role}";
            return new(Name, CheckStatus.Passed, $"{old.Name} is not running as a primary ({detail})");
        }

        return new(Name, CheckStatus.Passed, $"{old.Name} does not respond");
    }

    private static bool AgentAnswered(NodeObservation node) => node.Postgres is not null;

    /// <summary>Checks that the target has every commit that the primary <paramref name="old"/> acknowledged.</summary>
    private static PreflightCheck EveryCommit(ClusterView view, FailoverRequest request, string? old, string? target)
    {
        var quorum = DataLossCheck.QuorumOf(
            view.Synchronous, view.LastLeader, old, [.. view.Nodes.Select(n => (n.Name, n.Postgres))],
            view.Nodes.Any(n => n.RecordsAreOutdated));
        var proof = target is null ? null : quorum.Judge(target);
        if (proof is { IsComplete: true })
        {
            return new("EveryCommitVouchedFor", CheckStatus.Passed, proof.Evidence);
        }

        var targetTimeline = view.Nodes.FirstOrDefault(n => n.Name == target)?.Node.Timeline;
        var laterTimelineNotes = view.Nodes.Where(n => n.Postgres?.Timeline > targetTimeline)
            .Select(n => $"; {n.Name} has a later timeline than {target}, so save its data directory if you need those commits");
        var pausedWithEveryCommit = view.Nodes.FirstOrDefault(
            n => n.Postgres is { ReplayPaused: true } && quorum.Judge(n.Name).IsComplete);
        string remedy;
        if (pausedWithEveryCommit is not null)
        {
            remedy = $"{pausedWithEveryCommit.Name} has every commit: run SELECT pg_wal_replay_resume() there, and fail over to it";
        }
        else if (request.AllowDataLoss)
        {
            remedy = "to avoid that loss, start the missing nodes, or choose the standby with the most WAL";
        }
        else
        {
            remedy = "start the missing nodes, choose the standby with the most WAL, or pass -AllowDataLoss to accept the loss of "
                + "acknowledged commits";
        }

        return new("EveryCommitVouchedFor", request.AllowDataLoss ? CheckStatus.Warning : CheckStatus.Failed,
            (proof?.Risk ?? "no standby can be promoted") + string.Concat(laterTimelineNotes), remedy, Reason.DataLossNotAllowed);
    }
}
