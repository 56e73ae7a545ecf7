using PgCluster.Engine.Configuration;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Membership;
using PgCluster.Engine.State;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Nodes;

/// <summary>Gathers what <see cref="NodeRule"/> decides by, once a round, and tells lease, failsafe and suspicion what the store has said.</summary>
internal sealed class SituationReader(NodeContext node, LeaderFitness fitness, NodeFailsafe failsafe, NodeSuspicion suspicion)
{
    // Read again whenever the watch says that there is something to read, or may have missed it.
    private volatile bool _membersDue = true;

    /// <summary>The store as the last round has read it; null before the first.</summary>
    public ClusterState? State { get; private set; }

    /// <summary>When the leader's silence means something next, unless it is heard of; null when nobody else leads, or its silence means nothing.</summary>
    public TimeSpan? NextSilence { get; private set; }

    public void MembersChanged()
    {
        _membersDue = true;
        node.Wake();
    }

    public async Task<NodeSituation> ReadAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        // As a rule the same node leads as a round ago, and its report needs no request of its own.
        var expected = State?.Leader?.Node is { } name && name != node.Self.Name ? name : null;
        var state = State = await node.ReadStateAsync(expected is null ? [] : [StoreKeys.Nodes + expected], cancellationToken);
        if (node.Records.Follow(state))
        {
            NodeLog.StoreWentBack(node.Logger);
            node.Silence.Reset();
        }

        node.Cluster ??= state.Cluster;
        await VerifyMembersAsync(cancellationToken);
        node.WaitsFor = node.Cluster is null && state[StoreKeys.LastLeader] is null
            ? FirstStartRule.WhyWait(node.Config, await node.Store.GetReportsAsync(cancellationToken))
            : null;
        var (leader, last, suspended) = (state.Leader, state.LastLeader, state.IsSuspended);
        node.Lease.Enforced = CrashRule.AnotherMayTakeOver(node.Config, node.Self) && !suspended;
        NextSilence = null;
        if (leader is not null && leader.Node != node.Self.Name)
        {
            var (suspected, killed) = (node.Silence.UntilSuspected(leader, last, state.Heartbeat), node.Silence.UntilKilled(leader, last, state.Heartbeat));
            suspicion.Look(leader, suspected, killed, node.Config.Failover.Mode == FailoverMode.Automatic && !suspended && !failsafe.IsPromised);
            NextSilence = suspected > TimeSpan.Zero ? suspected : killed;
            leader = killed == TimeSpan.Zero ? null : leader;
        }

        var report = leader is null || leader.Node == node.Self.Name ? null
            : leader.Node != expected ? await node.ReportOfAsync(leader.Node, cancellationToken)
            : state[StoreKeys.Nodes + expected] is { } entry ? NodeReport.FromJson(entry.Value) : null;
        node.LastSaidByLeader = report ?? node.LastSaidByLeader;
        failsafe.Saw(leader);
        node.LeaderlessSince = leader is not null ? 0 : node.LeaderlessSince == 0 ? node.Time.GetTimestamp() : node.LeaderlessSince;
        var unfit = await fitness.JudgeAsync(status, state, cancellationToken);
        return new NodeSituation(node.Self.Name, status)
        {
            Cluster = node.Cluster,
            MayBegin = node.WaitsFor is null,
            Leader = leader,
            HoldsLease = node.Lease.IsHeld,
            LeaderIsPrimary = report?.Postgres is { Role: NodeRole.Primary, State: NodeState.Running },
            LeaderStreams = report?.Postgres is { State: NodeState.Running or NodeState.NotStreaming, Restoring: false },
            LeaderSlots = report?.Postgres.Slots ?? [],
            LastLeader = last,
            PublishedNode = PrimaryAddress.TryParse(state.Published?.Value, out var address)
                ? node.Config.Nodes.FirstOrDefault(n => n.Host == address.Host && n.Port == address.Port)?.Name
                : null,
            Decision = state.Operation,
            Locked = state.Lock is not null,
            Starting = node.Intent.Starting,
            StoppedByAgent = node.Intent.StoppedByAgent,
            Stranded = node.StrandedSince != 0 && node.Time.GetElapsedTime(node.StrandedSince) > node.Config.Failover.FollowTimeout / 3,
            OthersHadTheirChance = node.LeaderlessSince != 0 && node.Time.GetElapsedTime(node.LeaderlessSince) > CrashRule.ChanceForOthers(node.Config),
            Unfit = unfit,
            Promised = failsafe.IsPromised,
            Mode = node.Config.Failover.Mode,
            Suspended = suspended,
        };
    }

    /// <summary>Ends the round unless the cluster's nodes still are those this agent began with.</summary>
    private async Task VerifyMembersAsync(CancellationToken cancellationToken)
    {
        if (!_membersDue)
        {
            return;
        }

        _membersDue = false;
        try
        {
            if (!node.IsCurrent(await Members.ReadAsync(node.Store, cancellationToken)))
            {
                throw new PgClusterException(Reason.PlanStale, "the cluster's nodes have changed: this agent begins anew with those it has now");
            }
        }
        catch
        {
            _membersDue = true;
            throw;
        }
    }
}
