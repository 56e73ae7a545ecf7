using System.Globalization;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>Pacemaker manages the cluster. The agents report its state and pass requests to it.</summary>
/// <param name="agentOf">Reaches the agent of a node by the node's name.</param>
internal sealed class PacemakerManager(Func<string, IPacemakerAgent> agentOf) : IClusterManager
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    public ClusterManager Kind => ClusterManager.Pacemaker;

    public string PromotionDiagnosis => "crm_mon -1 -A -f";

    public async Task<IReadOnlyList<NodeObservation>> ObserveNodesAsync(ClusterScope cluster, CancellationToken cancellationToken) =>
        PgcmNodes.Seen(await new ClusterObserver(cluster).AskAgentsAsync(cancellationToken));

    public string? LeaderOf(ClusterView view) => view.Pacemaker?.Primary;

    public OperationPlan AssessFailover(ClusterView view, FailoverRequest request, FailoverConfig options) =>
        PacemakerFailoverChecks.Assess(view, request, options);

    public FailoverOperation CreateFailover(ClusterScope cluster, FailoverRequest request) =>
        new PacemakerFailover(cluster, request, new PacemakerAgents(agentOf, cluster.Config));

    public IEnumerable<QuietCheck> QuietChecks => PacemakerCheckup.QuietChecks;

    public IEnumerable<PreflightCheck> Check(CheckupFacts facts) => PacemakerCheckup.Run(facts.View);

    public IEnumerable<PreflightCheck> CheckRepair(ClusterView view, string node) => PacemakerCheckup.BeforeRepair(view, node);

    /// <summary>Pacemaker learns late that a standby streams, and until then it would promote no node.</summary>
    public string? WhyNotReady(ClusterView view, NodeObservation node)
    {
        // Only a standby that is in service has to wait, and only if Pacemaker manages synchronous replication.
        if (view.Pacemaker is not { IsSynchronous: true } pacemaker || node.Node is not { Role: NodeRole.Standby, Suspended: null })
        {
            return null;
        }

        var member = pacemaker.Of(node.Name);
        if (member is not { State: NodeState.Running })
        {
            return $"Pacemaker does not report it as streaming yet ({member?.Evidence ?? "the node is unknown to Pacemaker"})";
        }

        return pacemaker.Synchronous is null ? $"Pacemaker has no synchronous standby yet ({member.Evidence})" : null;
    }

    public Task UntilSuspendedAsync(ClusterScope cluster, ClusterSuspension suspension, CancellationToken cancellationToken) =>
        UntilAsync(cluster, p => p.InMaintenance, "maintenance mode", cancellationToken);

    public async Task<ClusterSuspension?> ResumeAsync(
        ClusterScope cluster, Func<Task<ClusterSuspension?>> end, CancellationToken cancellationToken)
    {
        // The agents end only a maintenance mode that they began.
        var isOurs = await cluster.Store.GetAsync(PendingCleanup.KeyOf(CleanupKind.Maintenance, ""), cancellationToken) is not null;
        var ended = await end();
        if (ended is not null && isOurs)
        {
            await UntilAsync(cluster, p => !p.InMaintenance, "the end of maintenance mode", cancellationToken);
        }

        return ended;
    }

    public ManagerStep SuspendNodeStep(ClusterScope cluster, string node) => new(
        "standby", $"put {node} in Pacemaker standby mode, which stops its server",
        cluster.Config.Pacemaker.CommandTimeout + cluster.Config.Failover.FollowTimeout,
        async (token, primary, ct) =>
        {
            // The primary's agent is asked first: the node's own agent may stop with its server.
            await new PacemakerAgents(agentOf, cluster.Config).AnyAsync(primary, agent => agent.SetStandbyAsync(token, node, ct));
            await UntilAsync(cluster, p => p.Of(node) is { InStandby: true, SyncState: SyncState.None }, $"standby mode of {node}", ct);
            return $"{node} is in Pacemaker standby mode";
        });

    /// <summary>Returns when an agent in the partition with quorum reports the requested state.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.StepTimeout"/>.</exception>
    private static async Task UntilAsync(
        ClusterScope cluster, Func<PacemakerReport, bool> hasState, string what, CancellationToken cancellationToken)
    {
        var options = cluster.Config.Pacemaker;
        var time = cluster.Time;
        var observer = new ClusterObserver(cluster);
        var timeout = options.PollInterval + options.QueryTimeout + options.CommandTimeout;
        var began = time.GetTimestamp();
        while ((await observer.ObserveAsync(cancellationToken)).Pacemaker is not { } seen || !hasState(seen))
        {
            if (time.GetElapsedTime(began) > timeout)
            {
                throw new PgClusterException(Reason.StepTimeout, string.Create(
                    CultureInfo.InvariantCulture, $"Pacemaker has not confirmed {what} within {timeout.TotalSeconds:0.###} s"))
                {
                    Remedy = "check crm_mon -1 -A -f and the agent logs",
                };
            }

            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }
}

/// <summary>The agents' reports about Pacemaker, as members of a view.</summary>
internal static class PacemakerView
{
    extension(NodeObservation node)
    {
        /// <summary>Null when the node's agent does not answer.</summary>
        public PacemakerReport? Pacemaker => node.Manager as PacemakerReport;
    }

    extension(ClusterView view)
    {
        /// <summary>The report of the primary's agent, or of another one in the partition with quorum; null when there is none.</summary>
        public PacemakerReport? Pacemaker => view.Primary?.Pacemaker is { Error: null } own
            ? own
            : view.Nodes.Select(n => n.Pacemaker).FirstOrDefault(p => p is { Error: null });
    }
}
