using System.Globalization;
using PgCluster.Engine.Archive;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Pacemaker;
using PgCluster.Engine.Switchover;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Failover;

/// <summary>
/// Decides whether a failover may run, and to which node. Pure: everything it knows is in the view. A healthy primary makes a planned failover, a
/// primary that is gone a forced one.
/// </summary>
internal static class FailoverChecks
{
    /// <summary>Name of the check that says that clients have left the cluster; a plan without it is for one that they use.</summary>
    internal const string ClientsElsewhere = "ClientsElsewhere";

    public static OperationPlan Assess(ClusterView view, FailoverRequest request, FailoverConfig options) =>
        view.Manager == ClusterManager.Pacemaker ? PacemakerFailoverChecks.Assess(view, request, options) : AssessNative(view, request, options);

    private static OperationPlan AssessNative(ClusterView view, FailoverRequest request, FailoverConfig options)
    {
        var forced = !view.RunningPrimaries.Any();
        var from = forced ? view.PublishedNode : view.Primary;
        var candidates = CandidateRule.Judge(view.Nodes, from, forced, options.MaxLag);
        var target = request.Target ?? candidates.FirstOrDefault(c => c.Eligible)?.Node;

        PreflightCheck[] checks =
        [
            CommonChecks.Quorum(view),
            CommonChecks.LockFree(view, request.HeldLockKey),
            .. forced ? ForcedChecks(view, request, from, target) : PlannedChecks(view, request, options, from, target),
            Target(request, candidates, target),
            .. Redirected(view),
            .. PoolersInUse(view).Select(p => Pooler(view, p, from, forced, request)),
            .. Proxies(view, forced, request),
        ];
        return view.Judged("failover", checks) with { From = from?.Name, To = target, Forced = forced, Candidates = candidates, Blockers = view.Blockers, Nodes = [.. view.Nodes.Select(n => n.Node)] };
    }

    private static IEnumerable<PreflightCheck> PlannedChecks(
        ClusterView view, FailoverRequest request, FailoverConfig options, NodeObservation? primary, string? target)
    {
        if (primary is null)
        {
            yield return new("OnePrimary", CheckStatus.Failed,
                $"{string.Join(" and ", view.RunningPrimaries.Select(n => n.Name))} both run as a primary",
                "stop the one whose timeline is older", Reason.SplitBrain);
            yield break;
        }

        yield return new("OnePrimary", CheckStatus.Passed,
            string.Create(CultureInfo.InvariantCulture, $"{primary.Name} is the primary on timeline {primary.Node.Timeline}"));

        yield return Published(view, primary);
        foreach (var check in Agents(view, request, target))
        {
            yield return check;
        }

        var synchronous = view.Nodes.Where(n => n.Node.SyncState is SyncState.Sync or SyncState.Quorum).Select(n => n.Name).ToArray();
        var policy = primary.Postgres?.SynchronousStandbyNames ?? "";
        yield return (policy.Length, synchronous.Length) switch
        {
            (0, _) => new("SynchronousStandby", CheckStatus.Warning, "synchronous_standby_names is empty: commits wait for nobody",
                "name synchronous standbys, so that the loss of the primary loses no commit"),
            (_, 0) => new("SynchronousStandby", CheckStatus.Failed, $"no standby is synchronous under '{policy}'",
                "bring a synchronous standby back: commits wait for it too", Reason.NoEligibleCandidate),
            _ => new("SynchronousStandby", CheckStatus.Passed, string.Join(", ", synchronous) + " under " + policy),
        };

        foreach (var check in WhatStaysBehind.Checks(view, primary, target, request))
        {
            yield return check;
        }

        yield return ArchiveChecks.BeforeFailover(primary, view.Nodes.FirstOrDefault(n => n.Name == target), options);
        yield return PauseBlockers(view, request.BlockerPolicy, options);
    }

    /// <summary>Whether the store names the primary.</summary>
    internal static PreflightCheck Published(ClusterView view, NodeObservation primary) =>
        view.PublishedNode?.Name == primary.Name
            ? new("PublishedPrimary", CheckStatus.Passed, $"etcd names {primary.Name}, {view.PublishedPrimary!.Value}")
            : new("PublishedPrimary", CheckStatus.Failed,
                $"etcd names {view.PublishedPrimary?.Value ?? "nobody"} while {primary.Name} is the primary",
                $"see why the agent of {primary.Name} does not publish", Reason.PreflightFailed);

    /// <summary>Whether the agents answer; those that need not are warned of.</summary>
    internal static IEnumerable<PreflightCheck> Agents(ClusterView view, FailoverRequest request, string? target)
    {
        foreach (var node in view.Nodes.Where(n => !n.Answers))
        {
            // Whoever took a node out of service may have switched it off: the next one can still hand over.
            var optional = node.Name != target && (request.Force || node.Node.Suspended is not null);
            yield return new("AgentAnswers", optional ? CheckStatus.Warning : CheckStatus.Failed, $"the agent of {node.Name}{OutOfService(view, node.Name)} does not answer: {node.Node.Evidence}",
                "start it, or go on without this node by -Force", Reason.AgentUnreachable);
        }

        if (view.Nodes.All(n => n.Answers))
        {
            yield return new("AgentAnswers", CheckStatus.Passed, string.Create(CultureInfo.InvariantCulture, $"all {view.Nodes.Count} agents answer"));
        }
    }

    /// <summary>Whether sessions would keep a pooler from pausing.</summary>
    internal static PreflightCheck PauseBlockers(ClusterView view, BlockerPolicy policy, FailoverConfig options)
    {
        if (view.BlockersUnknown is { } why)
        {
            return new("PauseBlockers", policy == BlockerPolicy.Abort ? CheckStatus.Failed : CheckStatus.Warning,
                $"open transactions on the primary were not checked: {why}",
                "try again, or look for long transactions in pg_stat_activity and choose -BlockerPolicy Wait", Reason.BlockedBySessions);
        }

        if (view.Blockers.Count == 0)
        {
            return new("PauseBlockers", CheckStatus.Passed, "no long transaction is open");
        }

        var named = string.Join("; ", view.Blockers.Select(b => string.Create(
            CultureInfo.InvariantCulture, $"pid {b.Pid} of {b.User} in {b.Database}, {b.State}, for {b.AgeSeconds:0.0} s")));
        return new("PauseBlockers", policy == BlockerPolicy.Abort ? CheckStatus.Failed : CheckStatus.Warning, named,
            policy switch
            {
                BlockerPolicy.Terminate => "they are terminated when half of the pause timeout is over",
                BlockerPolicy.Abort => "end them, or choose another -BlockerPolicy",
                _ => string.Create(CultureInfo.InvariantCulture, $"the pause waits for them, {options.PauseTimeout.TotalSeconds:0.###} s at most"),
            }, Reason.BlockedBySessions);
    }

    private static IEnumerable<PreflightCheck> ForcedChecks(ClusterView view, FailoverRequest request, NodeObservation? old, string? target)
    {
        yield return request.Force
            ? new("ForceGiven", CheckStatus.Passed, "the primary is gone and -Force was given")
            : new("ForceGiven", CheckStatus.Failed, $"no node runs as a primary{(old is null ? "" : $"; {old.Name} is {old.Node.State}: {old.Node.Evidence}")}",
                "when it cannot be brought back, ask for a forced failover by -Force", Reason.ForceRequired);

        // The leader's own agent can stop a server that hangs or is still in recovery. The operation's step "fence" waits for that.
        var fenced = view.Nodes.FirstOrDefault(n => n.Name == view.Leader?.Node && n.Name == old?.Name)?.Postgres
            is { State: NodeState.Unknown or NodeState.Starting, Restoring: false };
        yield return view.PublishedPrimaryAnswers && !fenced
            ? new("OldPrimaryGone", CheckStatus.Failed, $"the PostgreSQL of {old?.Name} still answers at {view.PublishedPrimary?.Value}",
                "a second primary must not be made: stop it, or bring its agent back", Reason.OldPrimaryStillRunning)
            : new("OldPrimaryGone", CheckStatus.Passed,
                old is null ? "no primary was ever published" : fenced ? $"{old.Name} is {old.Node.State}" : $"{old.Name} does not answer");

        yield return view.Leader is not { } leader ? new("LeaseEnded", CheckStatus.Passed, "nobody holds the leader's lease")
            : fenced ? new("LeaseEnded", CheckStatus.Warning, $"{leader.Node} holds the leader lease: {old!.Node.Evidence}",
                "its agent will kill PostgreSQL and release the lease first", Reason.OldPrimaryStillRunning)
            : new("LeaseEnded", CheckStatus.Failed, $"{leader.Node} still holds the leader's lease, so it may be writing",
                "wait until it has ended: at most leader.ttl after its agent's last word", Reason.OldPrimaryStillRunning);

        yield return EveryCommit(view, request, old?.Name, target);
    }

    /// <summary>Whether the target has every commit that the primary <paramref name="old"/> acknowledged.</summary>
    private static PreflightCheck EveryCommit(ClusterView view, FailoverRequest request, string? old, string? target)
    {
        var quorum = DataLossCheck.QuorumOf(view.Synchronous, view.LastLeader, old, [.. view.Nodes.Select(n => (n.Name, n.Postgres))]);
        var proof = target is null ? null : quorum.Judge(target);
        if (proof is { IsComplete: true })
        {
            return new("EveryCommitVouchedFor", CheckStatus.Passed, proof.Evidence);
        }

        var paused = view.Nodes.FirstOrDefault(n => n.Postgres is { ReplayPaused: true } && quorum.Judge(n.Name).IsComplete);
        return new("EveryCommitVouchedFor", request.AllowDataLoss ? CheckStatus.Warning : CheckStatus.Failed, proof?.Risk ?? "no standby can be promoted",
            paused is not null
                ? $"{paused.Name} has every commit: run SELECT pg_wal_replay_resume() there, and fail over to it"
                : "bring the missing nodes back, choose the standby with the most WAL, or pass -AllowDataLoss to accept the loss of acknowledged commits",
            Reason.DataLossNotAllowed);
    }

    internal static PreflightCheck Target(FailoverRequest request, IReadOnlyList<CandidateVerdict> candidates, string? target)
    {
        if (target is null)
        {
            return new("Target", CheckStatus.Failed,
                string.Join("; ", candidates.Select(c => $"{c.Node} {string.Join(", ", c.Reasons)}")),
                "remove the cause on one of these nodes; Repair-PgClusterNode helps one that does not replicate", Reason.NoEligibleCandidate);
        }

        var verdict = candidates.FirstOrDefault(c => c.Node == target);
        return verdict switch
        {
            null => new("Target", CheckStatus.Failed, $"no node is named {target}; there are {string.Join(", ", candidates.Select(c => c.Node))}",
                "name one of these", Reason.NodeNotFound),
            { Eligible: false } => new("Target", CheckStatus.Failed, $"{target} {string.Join(", ", verdict.Reasons)}",
                "choose another -Target, or repair this node", Reason.TargetNotEligible),
            _ => new("Target", CheckStatus.Passed, $"{target}{(request.Target is null ? " is the best candidate" : "")}: {string.Join(", ", verdict.Reasons)}"),
        };
    }

    /// <summary>Whether a pooler can be paused, and leads to the primary.</summary>
    internal static PreflightCheck Pooler(ClusterView view, PoolerObservation observed, NodeObservation? primary, bool forced, FailoverRequest request)
    {
        var pooler = observed.Pooler;
        if (pooler.ShutsDown)
        {
            return new("PoolerActive", CheckStatus.Warning, $"pooler {pooler.Name} is left out: {pooler.Evidence}", "its last clients notice what is done meanwhile", Reason.PoolerUnreachable);
        }

        if (pooler.State == PoolerState.Unreachable)
        {
            var beside = OutOfService(view, pooler.Node);
            return new("PoolerAnswers", request.Force || beside.Length > 0 ? CheckStatus.Warning : CheckStatus.Failed,
                $"pooler {pooler.Name}{(beside.Length > 0 ? $" beside {pooler.Node}{beside}" : "")} does not answer: {pooler.Evidence}",
                $"start it and its keeper at {pooler.Keeper}, or go on without it by -Force", Reason.PoolerUnreachable);
        }

        if (pooler.State is PoolerState.Paused or PoolerState.Pausing)
        {
            return new("PoolerActive", forced || request.HeldLockKey is not null ? CheckStatus.Warning : CheckStatus.Failed, $"pooler {pooler.Name} is {pooler.State} already: {pooler.Evidence}",
                $"resume it with Resume-PgPooler {pooler.Name}, or wait for its pause to expire", Reason.PreflightFailed);
        }

        if (pooler.Obstacle is { } obstacle)
        {
            return new("PoolerPausable", forced || request.Force ? CheckStatus.Warning : CheckStatus.Failed, $"pooler {pooler.Name} cannot be paused: {obstacle}",
                "do that first, or go on by -Force: its clients are not held back then, and see errors", Reason.PreflightFailed);
        }

        if (pooler.IsPgcm)
        {
            return new("PoolerUnseen", CheckStatus.Warning,
                $"pooler {pooler.Name} is kept by pgsql-cluster-manager's agent: it is paused and resumed, but whether it is paused already, where it leads and how it pools cannot be seen",
                $"see to it that pgcm's proxy runs beside it, or start pgcluster supervise and pgcluster proxy there instead");
        }

        var expected = primary is null ? null : string.Create(CultureInfo.InvariantCulture, $"{primary.Node.Host}:{primary.Node.Port}");

        // One that has only "*" names no database before its first client: where its proxy has led it counts.
        var pointsTo = pooler.PointsTo ?? observed.Proxy?.Address;
        if (!forced && pointsTo != expected)
        {
            return new("PoolerLeadsToPrimary", CheckStatus.Failed, $"pooler {pooler.Name} leads to {pointsTo ?? "nowhere"}, the primary is {expected}",
                $"see why the proxy of {pooler.Name} does not follow", Reason.PreflightFailed);
        }

        return pooler.PoolMode?.Contains("session", StringComparison.Ordinal) == true
            ? new("PoolMode", request.BlockerPolicy == BlockerPolicy.Abort && pooler.Clients > 0 ? CheckStatus.Failed : CheckStatus.Warning,
                string.Create(CultureInfo.InvariantCulture, $"pooler {pooler.Name} pools sessions and has {pooler.Clients} clients: its pause waits until they disconnect"),
                "use transaction pooling, or disconnect the clients", Reason.BlockedBySessions)
            : new("PoolerReady", CheckStatus.Passed,
                string.Create(CultureInfo.InvariantCulture, $"pooler {pooler.Name} serves {pooler.Clients} clients by {pooler.PoolMode} from {pointsTo}"));
    }

    /// <summary>By whom a node was taken out of service, as an insertion; empty while it is in service, or for none.</summary>
    private static string OutOfService(ClusterView view, string? node) =>
        view.Nodes.FirstOrDefault(n => n.Name == node)?.Node.Suspended is { } suspended ? $", {suspended}," : "";

    /// <summary>A cluster that its clients have left can still be failed over, and its poolers are then nothing to it.</summary>
    internal static IEnumerable<PoolerObservation> PoolersInUse(ClusterView view) => view.Redirect is { LeadsAway: true } ? [] : view.Poolers;

    internal static IEnumerable<PreflightCheck> Redirected(ClusterView view)
    {
        if (view.Redirect is { } redirect && (redirect.LeadsAway || redirect.State == RedirectState.Pending))
        {
            yield return redirect.InForce is { InCluster: false } away
                ? new(ClientsElsewhere, CheckStatus.Warning,
                    $"switchover {away.RunId} has moved the clients of {away.SourceDatabase} to {away}: "
                    + "the poolers stay as they are, and this moves a primary that clients do not use",
                    "see whether it is the other database that has to be moved")
                : new("SwitchoverPending", CheckStatus.Warning,
                    $"switchover {redirect.RunId} of {redirect.SourceDatabase} to {redirect} is announced and not done",
                    "see whether it still runs: the agent of the primary settles one that nobody goes on with");
        }
    }

    /// <summary>Whether each pooler would follow: its clients are held up until it does.</summary>
    internal static IEnumerable<PreflightCheck> Proxies(ClusterView view, bool forced, FailoverRequest request) => PoolersInUse(view).Where(p => !p.Pooler.IsPgcm).SelectMany(p => p switch
    {
        { Proxy: null } => [new PreflightCheck("ProxyAlive", CheckStatus.Failed, $"no proxy tracks the primary for pooler {p.Name}", $"start pgcluster proxy --pooler {p.Name}", Reason.PoolerUnreachable)],
        { Proxy: { } proxy } when (proxy.Mistake ?? proxy.Error) is { } why => [new PreflightCheck("PoolerFollows", forced || request.Force ? CheckStatus.Warning : CheckStatus.Failed,
            $"pooler {p.Name} would not lead to the new primary: {why}", "correct this first: its proxy looks again every second. -Force goes on, and lets the clients of this pooler wait", Reason.InvalidConfiguration)],
        _ => Enumerable.Empty<PreflightCheck>(),
    });
}
