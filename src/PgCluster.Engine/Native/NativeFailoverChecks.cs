using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.Native;

/// <summary>
/// Decides whether the agents may run a failover, and to which node. Pure: everything it knows is in the view. The failover is planned
/// while a primary runs, and forced otherwise.
/// </summary>
internal static class NativeFailoverChecks
{
    public static OperationPlan Assess(ClusterView view, FailoverRequest request, FailoverConfig options)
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
            FailoverChecks.Target(request, candidates, target),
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
        if (primary is null)
        {
            yield return new("OnePrimary", CheckStatus.Failed,
                $"{string.Join(" and ", view.RunningPrimaries.Select(n => n.Name))} both run as a primary",
                "stop the one whose timeline is older", Reason.SplitBrain);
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
        yield return FailoverChecks.PauseBlockers(view, request.BlockerPolicy, options);
    }

    private static IEnumerable<PreflightCheck> ForcedChecks(ClusterView view, FailoverRequest request, NodeObservation? old, string? target)
    {
        yield return request.Force
            ? new("ForceGiven", CheckStatus.Passed, "the primary is gone and -Force was given")
            : new("ForceGiven", CheckStatus.Failed,
                $"no node runs as a primary{(old is null ? "" : $"; {old.Name} is {old.Node.State}: {old.Node.Evidence}")}",
                "when it cannot be brought back, ask for a forced failover by -Force", Reason.ForceRequired);

        // The leader's own agent can stop a server that hangs or is still in recovery. The operation's step "fence" waits for that.
        var fenced = view.Nodes.FirstOrDefault(n => n.Name == view.Leader?.Node && n.Name == old?.Name)?.Postgres
            is { State: NodeState.Unknown or NodeState.Starting, Restoring: false };

        // After a promotion that failed, the published node already runs as a standby.
        var isHarmless = fenced || CommitQuorum.IsStandby(old?.Postgres);
        yield return view.PublishedPrimaryAnswers && !isHarmless
            ? new("OldPrimaryGone", CheckStatus.Failed, $"the PostgreSQL of {old?.Name} still answers at {view.PublishedPrimary?.Value}",
                "a second primary must not be made: stop it, or bring its agent back", Reason.OldPrimaryStillRunning)
            : new("OldPrimaryGone", CheckStatus.Passed,
                old is null ? "no primary was ever published"
                : isHarmless ? $"{old.Name} is {(fenced ? old.Node.State : old.Node.Role)}"
                : $"{old.Name} does not answer");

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
        var quorum = DataLossCheck.QuorumOf(
            view.Synchronous, view.LastLeader, old, [.. view.Nodes.Select(n => (n.Name, n.Postgres))],
            view.Nodes.Any(n => n.RecordsAreOutdated));
        var proof = target is null ? null : quorum.Judge(target);
        if (proof is { IsComplete: true })
        {
            return new("EveryCommitVouchedFor", CheckStatus.Passed, proof.Evidence);
        }

        var paused = view.Nodes.FirstOrDefault(n => n.Postgres is { ReplayPaused: true } && quorum.Judge(n.Name).IsComplete);
        return new("EveryCommitVouchedFor", request.AllowDataLoss ? CheckStatus.Warning : CheckStatus.Failed,
            proof?.Risk ?? "no standby can be promoted",
            paused is not null
                ? $"{paused.Name} has every commit: run SELECT pg_wal_replay_resume() there, and fail over to it"
                : "bring the missing nodes back, choose the standby with the most WAL, or pass -AllowDataLoss to accept the loss of "
                    + "acknowledged commits",
            Reason.DataLossNotAllowed);
    }
}
