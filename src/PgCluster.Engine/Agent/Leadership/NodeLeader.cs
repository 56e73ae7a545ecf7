using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>How a node takes the leadership for the server that it has, and what it writes to etcd while it leads.</summary>
internal sealed class NodeLeader(
    NodeContext node, SynchronousStandbyLoop synchronous, PrimaryStartCheck startCheck, NodeStepDown stepDown, ServerStart start)
{
    /// <summary>The server as it last served, and the policy of its commits then: a crash is judged by them. Null before that.</summary>
    public (PostgresStatus Server, SynchronousPolicyRecord? Policy)? LastServing { get; private set; }

    /// <summary>
    /// Takes the leadership for a server that is, or was, the primary. False when another node has it, the store has changed, or the server
    /// lacks WAL.
    /// </summary>
    public async Task<bool> LeadAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var ballot = await ElectionBallot.ReadAsync(node.Store, node.Config, cancellationToken);

        // Read again: whoever has led since the look that brought this about has what this server may lack.
        var now = new NodeSituation(node.Self.Name, status)
        {
            Cluster = ballot.State.Cluster,
            Leader = ballot.State.Leader,
            LastLeader = ballot.LastLeader,
            Decision = ballot.State.Operation
        };
        if (now.IsForeign || now.AnotherOutranks || (status is { Role: NodeRole.Primary, PostmasterPid: 0 }
            && await startCheck.CompareWithStoreAsync(status, ballot.LastLeader, cancellationToken) is not null))
        {
            return false;
        }

        // With the leadership, not after it: from a leader that dies before its first word nobody could take over.
        var policy = status.State == NodeState.Running && status.Role == NodeRole.Primary
            ? synchronous.Look(status, ballot.State.Synchronous).Record
            : null;
        return await node.Lease.TakeAsync(
            ballot.State[StoreKeys.Leader], LastLeader.Resumed(node.Self.Name, status.Timeline, status.Lsn, ballot.LastLeader),
            ballot.Unchanged,
            [
                .. Identify(ballot.State.Cluster, status),
                .. policy is null ? (IReadOnlyList<StoreOperation>)[] : [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())]
            ],
            early: null, cancellationToken);
    }

    /// <summary>What makes the cluster the database system that its leader serves, where nobody has said yet which one it is.</summary>
    public IReadOnlyList<StoreOperation> Identify(ClusterIdentity? known, PostgresStatus status) =>
        known is null && status.SystemIdentifier is { } system
            ? [
                new StoreOperation.Put(
                    StoreKeys.Cluster,
                    new ClusterIdentity(system, node.Config.Name, node.Time.GetUtcNow(), $"agent of {node.Self.Name}").ToJson())
            ]
            : [];

    /// <summary>
    /// Takes the leadership for a server that runs as a primary already. Where it has no guard that server is stopped, unless nobody may
    /// take over from it: once another node leads nothing would stop it in time.
    /// </summary>
    public async Task LeadRunningAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        // No longer than until the next look is due, which may find that another node leads.
        var ensured = node.Guard.Ensuring;
        await Task.WhenAny(ensured, Task.Delay(node.Config.Agent.ProbeInterval, node.Time, cancellationToken));
        if (!ensured.IsCompleted)
        {
            throw new PgClusterException(
                Reason.StepTimeout,
                $"{node.Self.Name} cannot acquire the leader lease until its software watchdog has started") { Target = node.Self.Name };
        }

        if (node.Guard.Obstacle is { } why && node.Lease.Enforced && situation.LastLeader is { MayStillRun: false })
        {
            await stepDown.RunAsync($"the software watchdog is not running: {why}");
        }
        else if (await HasSteppedDownSinceAsync(situation.Server, cancellationToken)
            || await LeadAsync(situation.Server, cancellationToken))
        {
            node.Wake();
        }
    }

    /// <summary>Starts the server that this agent has stopped for a restart; the node leads all the while.</summary>
    public RunningJob ComeBack()
    {
        // Its standbys need a while to find it again: commits wait for them as for those of a new leader.
        synchronous.ExpectStandbys();
        return start.AsPrimary(null, CancellationToken.None);
    }

    /// <summary>
    /// Publishes this node as the primary outside an operation. The decision must stand as it was read: a primary that is being replaced
    /// must not publish itself over its successor.
    /// </summary>
    public async Task PublishAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var entry = await node.Store.GetAsync(StoreKeys.Operation, cancellationToken);
        var commit = await node.Store.CommitAsync(
            [StoreCondition.Unchanged(StoreKeys.Operation, entry)],
            [
                new StoreOperation.Put(node.Keys.Primary, node.Address),
                node.Report.Put(node.Describe(status)),
            ],
            cancellationToken);
        if (!commit.Succeeded)
        {
            throw new PgClusterException(
                Reason.PlanStale, "could not publish the primary's address in etcd because an operation has just started; retrying");
        }

        NodeLog.Published(node.Logger, node.Address, commit.Revision);
    }

    /// <summary>
    /// What a leader says at each look: how far it has come, and the synchronous policies under which a commit may have been acknowledged.
    /// </summary>
    /// <param name="recorded">The policies on record, as this round has read them.</param>
    public async Task SpeakAsync(PostgresStatus status, SynchronousPolicyRecord? recorded, CancellationToken cancellationToken)
    {
        LastServing = (status, recorded);
        var step = synchronous.Look(status, recorded);
        StoreOperation[] operations =
        [
            .. step.Record is { } policy ? [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())] : Array.Empty<StoreOperation>(),
            .. Identify(node.Cluster, status)
        ];
        if (!await node.Lease.SayAsync(said => Progress(said, status), operations, cancellationToken)
            || await synchronous.EnforceAsync(step, cancellationToken))
        {
            node.Wake();
        }
    }

    private LastLeader Progress(LastLeader said, PostgresStatus status) => said with
    {
        Timeline = status.Timeline,
        Lsn = status.Lsn,
        Flushed = status.FlushLsn,
        Replicated = CommitQuorum.Replicated(node.Self.Name, status, [.. node.Config.Nodes.Select(n => n.Name)])
            ?? (said.Timeline == status.Timeline ? said.Replicated : null),
        DurabilityGaps = status.DurabilityGaps is { Count: > 0 } gaps ? gaps : null,
    };

    /// <summary>
    /// True when a step-down beside this round has stopped the server that the round found running. One that still runs was started by an
    /// operator.
    /// </summary>
    private async Task<bool> HasSteppedDownSinceAsync(PostgresStatus probed, CancellationToken cancellationToken)
    {
        if (!node.Intent.StoppedByAgent || probed.PostmasterPid == 0)
        {
            return false;
        }

        await stepDown.Unfinished;
        if (await node.ProbeAsync(cancellationToken) is { PostmasterPid: 0 } or { ShuttingDown: true })
        {
            return true;
        }

        node.Intend(i => i.Started());
        return false;
    }
}
