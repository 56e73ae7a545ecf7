using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>The checks of a failover that are the same under every manager. Pure: everything they know is in the view.</summary>
internal static class FailoverChecks
{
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
            yield return new("AgentAnswers", optional ? CheckStatus.Warning : CheckStatus.Failed,
                $"the agent of {node.Name}{OutOfService(view, node.Name)} does not answer: {node.Node.Evidence}",
                "start it, or go on without this node by -Force", Reason.AgentUnreachable);
        }

        if (view.Nodes.All(n => n.Answers))
        {
            yield return new(
                "AgentAnswers", CheckStatus.Passed, string.Create(CultureInfo.InvariantCulture, $"all {view.Nodes.Count} agents answer"));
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
                _ => string.Create(
                    CultureInfo.InvariantCulture, $"the pause waits for them, {options.PauseTimeout.TotalSeconds:0.###} s at most"),
            }, Reason.BlockedBySessions);
    }

    internal static PreflightCheck Target(FailoverRequest request, IReadOnlyList<CandidateVerdict> candidates, string? target)
    {
        if (target is null)
        {
            return new("Target", CheckStatus.Failed,
                string.Join("; ", candidates.Select(c => $"{c.Node} {string.Join(", ", c.Reasons)}")),
                "remove the cause on one of these nodes; Repair-PgClusterNode helps one that does not replicate",
                Reason.NoEligibleCandidate);
        }

        var verdict = candidates.FirstOrDefault(c => c.Node == target);
        return verdict switch
        {
            null => new(
                "Target", CheckStatus.Failed, $"no node is named {target}; there are {string.Join(", ", candidates.Select(c => c.Node))}",
                "name one of these", Reason.NodeNotFound),
            { Eligible: false } => new("Target", CheckStatus.Failed, $"{target} {string.Join(", ", verdict.Reasons)}",
                "choose another -Target, or repair this node", Reason.TargetNotEligible),
            _ => new(
                "Target", CheckStatus.Passed,
                $"{target}{(request.Target is null ? " is the best candidate" : "")}: {string.Join(", ", verdict.Reasons)}"),
        };
    }

    /// <summary>Whether a pooler can be paused, and leads to the primary.</summary>
    internal static PreflightCheck Pooler(
        ClusterView view, PoolerObservation observed, NodeObservation? primary, bool forced, FailoverRequest request)
    {
        var pooler = observed.Pooler;
        if (pooler.ShutsDown)
        {
            return new(
                "PoolerActive", CheckStatus.Warning, $"pooler {pooler.Name} is left out: {pooler.Evidence}",
                "its last clients notice what is done meanwhile", Reason.PoolerUnreachable);
        }

        if (pooler.State == PoolerState.Unreachable)
        {
            var beside = OutOfService(view, pooler.Node);
            return new("PoolerAnswers", IsLeftOut(view, pooler, request) ? CheckStatus.Warning : CheckStatus.Failed,
                $"pooler {pooler.Name}{(beside.Length > 0 ? $" beside {pooler.Node}{beside}" : "")} does not answer: {pooler.Evidence}",
                $"start it and its keeper at {pooler.Keeper}, or go on without it by -Force", Reason.PoolerUnreachable);
        }

        if (pooler.State is PoolerState.Paused or PoolerState.Pausing)
        {
            return new("PoolerActive", forced || request.HeldLockKey is not null ? CheckStatus.Warning : CheckStatus.Failed,
                $"pooler {pooler.Name} is {pooler.State} already: {pooler.Evidence}",
                $"resume it with Resume-PgPooler {pooler.Name}, or wait for its pause to expire", Reason.PreflightFailed);
        }

        if (pooler.Obstacle is { } obstacle)
        {
            return new("PoolerPausable", forced || request.Force ? CheckStatus.Warning : CheckStatus.Failed,
                $"pooler {pooler.Name} cannot be paused: {obstacle}",
                "do that first, or go on by -Force: its clients are not held back then, and see errors", Reason.PreflightFailed);
        }

        if (pooler.IsPgcm)
        {
            return new("PoolerUnseen", CheckStatus.Warning,
                $"pooler {pooler.Name} is kept by pgsql-cluster-manager's agent: it is paused and resumed, but whether it is paused "
                    + $"already, where it leads and how it pools cannot be seen",
                $"see to it that pgcm's proxy runs beside it, or start pgcluster supervise and pgcluster proxy there instead");
        }

        var expected = primary is null ? null : string.Create(CultureInfo.InvariantCulture, $"{primary.Node.Host}:{primary.Node.Port}");

        // One that has only "*" names no database before its first client: where its proxy has led it counts.
        var pointsTo = pooler.PointsTo ?? observed.Proxy?.Address;
        if (!forced && pointsTo != expected)
        {
            return new("PoolerLeadsToPrimary", CheckStatus.Failed,
                $"pooler {pooler.Name} leads to {pointsTo ?? "nowhere"}, the primary is {expected}",
                $"see why the proxy of {pooler.Name} does not follow", Reason.PreflightFailed);
        }

        return pooler.PoolMode?.Contains("session", StringComparison.Ordinal) == true
            ? new("PoolMode", request.BlockerPolicy == BlockerPolicy.Abort && pooler.Clients > 0 ? CheckStatus.Failed : CheckStatus.Warning,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"pooler {pooler.Name} pools sessions and has {pooler.Clients} clients: its pause waits until they disconnect"),
                "use transaction pooling, or disconnect the clients", Reason.BlockedBySessions)
            : new("PoolerReady", CheckStatus.Passed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"pooler {pooler.Name} serves {pooler.Clients} clients by {pooler.PoolMode} from {pointsTo}"));
    }

    /// <summary>True for a pooler that does not answer and that the failover may do without: its host may be lost or off.</summary>
    private static bool IsLeftOut(ClusterView view, PoolerInfo pooler, FailoverRequest request) =>
        pooler.State == PoolerState.Unreachable && (request.Force || OutOfService(view, pooler.Node).Length > 0);

    /// <summary>By whom a node was taken out of service, as an insertion; empty while it is in service, or for none.</summary>
    private static string OutOfService(ClusterView view, string? node) =>
        view.Nodes.FirstOrDefault(n => n.Name == node)?.Node.Suspended is { } suspended ? $", {suspended}," : "";

    /// <summary>A cluster that its clients have left can still be failed over, and its poolers are then nothing to it.</summary>
    internal static IEnumerable<PoolerObservation> PoolersInUse(ClusterView view) =>
        view.Redirect is { LeadsAway: true } ? [] : view.Poolers;

    internal static IEnumerable<PreflightCheck> Redirected(ClusterView view)
    {
        if (view.Redirect is { } redirect && (redirect.LeadsAway || redirect.State == RedirectState.Pending))
        {
            yield return redirect.InForce is { InCluster: false } away
                ? new("ClientsElsewhere", CheckStatus.Warning,
                    $"switchover {away.RunId} has moved the clients of {away.SourceDatabase} to {away}: "
                    + "the poolers stay as they are, and this moves a primary that clients do not use",
                    "see whether it is the other database that has to be moved")
                : new("SwitchoverPending", CheckStatus.Warning,
                    $"switchover {redirect.RunId} of {redirect.SourceDatabase} to {redirect} is announced and not done",
                    "see whether it still runs: the agent of the primary settles one that nobody goes on with");
        }
    }

    /// <summary>Whether each pooler would follow: its clients are held up until it does.</summary>
    internal static IEnumerable<PreflightCheck> Proxies(ClusterView view, bool forced, FailoverRequest request) =>
        PoolersInUse(view).Where(p => !p.Pooler.IsPgcm).SelectMany(p => p switch
        {
            { Proxy: null } =>
            [
                new PreflightCheck(
                    "ProxyAlive", forced || IsLeftOut(view, p.Pooler, request) ? CheckStatus.Warning : CheckStatus.Failed,
                    $"no proxy tracks the primary for pooler {p.Name}",
                    $"start pgcluster proxy --pooler {p.Name}", Reason.PoolerUnreachable)
            ],
            { Proxy: { } proxy } when (proxy.Mistake ?? proxy.Error) is { } why =>
                [new PreflightCheck("PoolerFollows", forced || request.Force ? CheckStatus.Warning : CheckStatus.Failed,
                    $"pooler {p.Name} would not lead to the new primary: {why}",
                    "correct this first: its proxy looks again every second. -Force goes on, and lets the clients of this pooler wait",
                    Reason.InvalidConfiguration)],
            _ => Enumerable.Empty<PreflightCheck>(),
        });
}
