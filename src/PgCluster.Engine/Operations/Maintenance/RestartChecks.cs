using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>Decides whether nodes may be restarted, and in which order. Pure: everything it knows is in the view.</summary>
internal static class RestartChecks
{
    public static (OperationPlan Plan, RestartSequence Sequence) Assess(ClusterView view, RestartRequest request, FailoverConfig options)
    {
        var asked = request.Nodes ?? [.. view.Nodes.Select(n => n.Name)];
        var chosen = view.Nodes.Where(n => asked.Contains(n.Name) && (!request.PendingOnly || n.Node.PendingRestart)).ToArray();
        var sequence = RestartRule.Decide(
            [.. view.Nodes.Where(n => n.Postgres is not null).Select(n => new RestartNode(
                n.Name, n.Name == view.Primary?.Name, n.Node.SyncState is SyncState.Sync or SyncState.Quorum, n.Postgres!.HotStandbyLimits,
                n.Postgres.PendingSettings))],
            [.. chosen.Select(n => n.Name)]);
        var withPrimary = chosen.Any(n => n.Name == view.Primary?.Name);
        PreflightCheck[] checks =
        [
            CommonChecks.Quorum(view),
            CommonChecks.LockFree(view),
            .. asked.Select(name => CommonChecks.NodeKnown(view, name)).Where(c => c.Status == CheckStatus.Failed),
            Leader(view),
            .. chosen.Select(n => Runs(view, n)),
            .. InspectionChecks.Configuration(chosen),
            .. Unasked(view, request),
            sequence.Obstacle is { } obstacle
                ? new("Order", CheckStatus.Failed, obstacle, "see PendingSettings in Get-PgClusterNode")
                : new(
                    "Order", CheckStatus.Passed,
                    chosen.Length == 0 ? "there is nothing to restart" : string.Join(", then ", sequence.Nodes.Select(n => n.Node))),
            .. chosen.SelectMany(n => Waiting(view, n)),
            .. withPrimary ? PrimaryChecks(view, options) : [],
        ];
        string[] targets = [.. sequence.Nodes.Select(n => n.Node)];
        var plan = view.Judged(
            OperationKinds.Restart, checks) with { Node = chosen.Length == 0 ? null : string.Join(",", targets), Targets = targets };
        return (plan with { Blockers = withPrimary ? view.Blockers : [] }, sequence);
    }

    private static PreflightCheck Leader(ClusterView view) => view.Primary is { } primary && view.Leader?.Node == primary.Name
        ? new("Leader", CheckStatus.Passed, $"{primary.Name} leads")
        : new("Leader", CheckStatus.Failed,
            $"{view.Primary?.Name ?? "nobody"} runs as the only primary and {view.Leader?.Node ?? "nobody"} holds the leader's lease",
            "wait until one node does both: what is restarted has to find it", Reason.NoPrimary);

    private static PreflightCheck Runs(ClusterView view, NodeObservation node) => node switch
    {
        { Postgres: null } => new("AgentAnswers", CheckStatus.Failed, $"the agent of {node.Name} does not answer: {node.Node.Evidence}",
            "start it, or leave this node out", Reason.AgentUnreachable),
        { Node.State: NodeState.Running } => new("Runs", CheckStatus.Passed, $"{node.Name} runs as a {node.Node.Role}"),
        _ => new("Runs", CheckStatus.Failed, $"{node.Name} is {node.Node.State}: {node.Node.Evidence}",
            $"a node that is not well is not restarted: Repair-PgClusterNode {node.Name}, or leave it out", Reason.PostgresUnavailable),
    };

    /// <summary>Who is asked for those that wait for a restart has to be told of nodes that cannot say.</summary>
    private static IEnumerable<PreflightCheck> Unasked(ClusterView view, RestartRequest request) => !request.PendingOnly ? [] : view.Nodes
        .Where(n =>
            n.Node.State is not (NodeState.Running or NodeState.NotStreaming) && (request.Nodes is null || request.Nodes.Contains(n.Name)))
        .Select(n => new PreflightCheck(
            "PendingKnown", CheckStatus.Warning, $"whether {n.Name} waits for a restart is not known: {n.Node.Evidence}",
            "it reads its settings anew when it starts"));

    private static IEnumerable<PreflightCheck> Waiting(ClusterView view, NodeObservation node)
    {
        var policy = SynchronousPolicyRecord.Parse(view.Primary?.Name ?? "", 0, view.Primary?.Postgres?.SynchronousStandbyNames ?? "");
        var synchronous = view.Nodes.Where(n => n.Node.SyncState is SyncState.Sync or SyncState.Quorum or SyncState.Potential).ToArray();
        if (policy.Count > 0 && synchronous.Contains(node) && synchronous.Length - 1 < policy.Count)
        {
            yield return new("Synchronous", CheckStatus.Warning, string.Create(
                CultureInfo.InvariantCulture,
                $"commits wait for {policy.Count} of {string.Join(", ", synchronous.Select(n => n.Name))}: "
                    + $"they wait while {node.Name} restarts"),
                "bring another synchronous standby back first");
        }
    }

    private static IEnumerable<PreflightCheck> PrimaryChecks(ClusterView view, FailoverConfig options)
    {
        var request = new FailoverRequest();
        yield return ArchiveChecks.BeforeRestart(view.Primary!, options);
        yield return FailoverChecks.PauseBlockers(view, request.BlockerPolicy, options);
        foreach (var pooler in FailoverChecks.PoolersInUse(view))
        {
            yield return FailoverChecks.Pooler(view, pooler, view.Primary, false, request);
        }
    }
}
