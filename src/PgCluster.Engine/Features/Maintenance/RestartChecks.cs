using System.Globalization;
using PgCluster.Engine.Features.Archive;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Maintenance;

/// <summary>Decides whether nodes may be restarted, and in which order. It is a pure function of the view.</summary>
internal static class RestartChecks
{
    /// <summary>Returns the checks, and the order of the restarts.</summary>
    /// <param name="mayRepeat">See RestartRule.Decide: true if a standby may be restarted twice.</param>
    public static (OperationPlan Plan, RestartSequence Sequence) Assess(
        ClusterView view, RestartRequest request, FailoverConfig options, bool mayRepeat = false)
    {
        var asked = request.Nodes ?? [.. view.Nodes.Select(n => n.Name)];
        var chosen = view.Nodes.Where(n => asked.Contains(n.Name) && (!request.PendingOnly || n.Node.PendingRestart)).ToArray();
        var sequence = RestartRule.Decide(
            [.. view.Nodes.Where(n => n.Postgres is not null).Select(n => new RestartNode(
                n.Name, n.Name == view.Primary?.Name, n.Node.SyncState is SyncState.Sync or SyncState.Quorum, n.Postgres!.HotStandbyLimits,
                n.Postgres.PendingSettings))],
            [.. chosen.Select(n => n.Name)], mayRepeat);
        var restartsPrimary = chosen.Any(n => n.Name == view.Primary?.Name);
        PreflightCheck[] checks =
        [
            CommonChecks.Quorum(view),
            CommonChecks.LockFree(view),
            .. asked.Select(name => CommonChecks.NodeKnown(view, name)).Where(c => c.Status == CheckStatus.Failed),
            Leader(view),
            .. chosen.Select(n => Runs(view, n)),
            .. InspectionChecks.Configuration(chosen),
            .. ServingChecks.OfRestart(chosen),
            .. UnknownPendingRestarts(view, request),
            sequence.Obstacle is { } obstacle
                ? new("Order", CheckStatus.Failed, obstacle, "see PendingSettings in Get-PgClusterNode")
                : new(
                    "Order", CheckStatus.Passed,
                    chosen.Length == 0 ? "there is nothing to restart" : string.Join(", then ", sequence.Nodes.Select(n => n.Node))),
            .. chosen.SelectMany(n => BlockedCommits(view, n)),
            .. restartsPrimary ? PrimaryChecks(view, options) : [],
        ];
        string[] targets = [.. sequence.Nodes.Select(n => n.Node)];
        var plan = view.Judged(
            OperationKinds.Restart, checks) with { Node = chosen.Length == 0 ? null : string.Join(",", targets), Targets = targets };
        return (plan with { Blockers = restartsPrimary ? view.Blockers : [] }, sequence);
    }

    public static PreflightCheck Leader(ClusterView view) => view.Primary is { } primary && view.Leader?.Node == primary.Name
        ? new("Leader", CheckStatus.Passed, $"{primary.Name} is the leader")
        : new("Leader", CheckStatus.Failed,
            $"{view.Primary?.Name ?? "no node"} runs as the only primary, and {view.Leader?.Node ?? "no node"} holds the leader lease",
            "run Test-PgCluster -Detailed to find the cause; Start-PgClusterNode and Reset-PgClusterSetting need no primary",
            Reason.NoPrimary);

    private static PreflightCheck Runs(ClusterView view, NodeObservation node) => node switch
    {
        { Postgres: null } => new("AgentAnswers", CheckStatus.Failed, $"the agent of {node.Name} does not respond: {node.Node.Evidence}",
            "start the agent, or omit this node", Reason.AgentUnreachable),
        { Node.State: NodeState.Running } or { Postgres.IsReplayingDelayed: true } =>
            new("Runs", CheckStatus.Passed, $"{node.Name} runs as a {node.Node.Role}"),
        _ => new("Runs", CheckStatus.Failed, $"{node.Name} is {node.Node.State}: {node.Node.Evidence}",
            $"omit this node, or {Remedies.ForNode(view, node)}", Reason.PostgresUnavailable),
    };

    /// <summary>When only pending restarts are requested, names the nodes that cannot report whether they need one.</summary>
    private static IEnumerable<PreflightCheck> UnknownPendingRestarts(ClusterView view, RestartRequest request) =>
        !request.PendingOnly ? [] : view.Nodes
        .Where(n =>
            n.Node.State is not (NodeState.Running or NodeState.NotStreaming) && (request.Nodes is null || request.Nodes.Contains(n.Name)))
        .Select(n => new PreflightCheck(
            "PendingKnown", CheckStatus.Warning, $"could not check whether {n.Name} has a pending restart: {n.Node.Evidence}",
            "the server reads its settings when it next starts"));

    /// <summary>Warns if too few synchronous standbys remain for commits while this node restarts.</summary>
    private static IEnumerable<PreflightCheck> BlockedCommits(ClusterView view, NodeObservation node)
    {
        var policy = SynchronousPolicyRecord.Parse(view.Primary?.Name ?? "", 0, view.Primary?.Postgres?.SynchronousStandbyNames ?? "");
        var synchronous = view.Nodes.Where(n => n.Node.SyncState is SyncState.Sync or SyncState.Quorum or SyncState.Potential).ToArray();
        if (policy.Count > 0 && synchronous.Contains(node) && synchronous.Length - 1 < policy.Count)
        {
            yield return new("Synchronous", CheckStatus.Warning, string.Create(
                CultureInfo.InvariantCulture,
                $"commits need {policy.Count} of {string.Join(", ", synchronous.Select(n => n.Name))}, "
                    + $"so they will block while {node.Name} restarts"),
                RemedyForBlockedCommits(view, node, synchronous));
        }
    }

    /// <summary>With synchronous.method = first, as under Patroni's synchronous mode, a healthy standby is often not in the list.</summary>
    private static string RemedyForBlockedCommits(ClusterView view, NodeObservation node, NodeObservation[] synchronous)
    {
        var spare = view.Nodes.Except(synchronous).Select(n => n.Node).Where(n => n.Upstream == view.Primary?.Name)
            .FirstOrDefault(n => n is { Role: NodeRole.Standby, State: NodeState.Running, Suspended: null, IsRemote: false });
        if (spare is null)
        {
            return "restore another synchronous standby first";
        }

        return view.SynchronousMode == SynchronousMode.Manual
            ? $"add {spare.Name} to synchronous_standby_names first"
            : $"to avoid that wait, run Suspend-PgClusterNode {node.Name} first; the leader then chooses another synchronous standby";
    }

    /// <summary>
    /// The checks for stopping the primary under a pause of the poolers. A default failover request supplies the options.
    /// </summary>
    public static IEnumerable<PreflightCheck> PrimaryChecks(ClusterView view, FailoverConfig options)
    {
        var request = new FailoverRequest();
        yield return ArchiveChecks.BeforeRestart(view.Primary!, options);
        yield return FailoverChecks.PauseBlockers(view, request.BlockerPolicy, options);
        foreach (var pooler in FailoverChecks.PoolersInUse(view))
        {
            yield return WithoutForce(FailoverChecks.Pooler(view, pooler, view.Primary, false, request), pooler.Pooler);
        }
    }

    /// <summary>The remedies of a failover offer -Force, which a restart does not have.</summary>
    private static PreflightCheck WithoutForce(PreflightCheck check, PoolerInfo pooler)
    {
        if (check.Status != CheckStatus.Failed)
        {
            return check;
        }

        if (pooler.State == PoolerState.Unreachable)
        {
            return check with
            {
                Remedy = $"start PgBouncer and its controller at {pooler.Keeper}"
                    + (pooler.Node is { } node ? $", or run Suspend-PgClusterNode {node} to continue without this pooler" : ""),
            };
        }

        if (pooler is { State: PoolerState.Active, Obstacle: not null })
        {
            return check with { Remedy = "correct the pooler's configuration first" };
        }

        return check;
    }
}
