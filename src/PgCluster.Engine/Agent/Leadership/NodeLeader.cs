using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Acquires the leader lease for a server that is or was the primary, and writes the leader's records to etcd.</summary>
internal sealed class NodeLeader(
    NodeContext node, SynchronousStandbyLoop synchronous, PrimaryStartCheck startCheck, NodeStepDown stepDown, ServerStart start)
{
    /// <summary>
    /// The server's status and synchronous policy when it last served clients; null before that. They decide how a crash is handled.
    /// </summary>
    public (PostgresStatus Server, SynchronousPolicyRecord? Policy)? LastServing { get; private set; }

    /// <summary>
    /// Acquires the lease for a server that is or was the primary. Returns false if another node holds it, etcd has changed, or the server
    /// lacks WAL.
    /// </summary>
    public async Task<bool> LeadAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var ballot = await ElectionBallot.ReadAsync(node.Store, node.Config, cancellationToken);

        // Check again: a node that became the leader since the round's read may have WAL that this server lacks.
        var now = new NodeSituation(node.Self.Name, status)
        {
            Cluster = ballot.State.Cluster,
            Restore = ballot.State.Restore,
            Leader = ballot.State.Leader,
            LastLeader = ballot.LastLeader,
            Decision = ballot.State.Operation
        };
        if (now.IsForeign || now.IsReplaced || now.IsSuperseded || (status is { Role: NodeRole.Primary, PostmasterPid: 0 }
            && await startCheck.CompareWithStoreAsync(status, ballot.LastLeader, cancellationToken) is not null))
        {
            return false;
        }

        if (node.Lease.CanReattach(ballot.LastLeader))
        {
            return await node.Lease.ReattachAsync(ballot.State[StoreKeys.Leader], ballot.Unchanged, cancellationToken);
        }

        // Record the policy in the same transaction. If the leader died before its first update, no standby could be elected.
        var policy = status.State == NodeState.Running && status.Role == NodeRole.Primary
            ? synchronous.Look(status, ballot.State.Synchronous, isFailingOver: false).Record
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

    /// <summary>The write that records the server's system identifier as the cluster's, if none is recorded yet.</summary>
    public IReadOnlyList<StoreOperation> Identify(ClusterIdentity? known, PostgresStatus status) =>
        known is null && status.SystemIdentifier is { } system
            ? [
                new StoreOperation.Put(
                    StoreKeys.Cluster,
                    new ClusterIdentity(system, node.Config.Name, node.Time.GetUtcNow(), $"agent of {node.Self.Name}").ToJson())
            ]
            : [];

    /// <summary>
    /// Acquires the lease for a server that is already running as a primary. If the watchdog cannot be started, the server is stopped,
    /// because nothing would stop it in time once another node is elected. It keeps running if no other node may be elected.
    /// </summary>
    public async Task AcquireForRunningPrimaryAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        // Wait only until the next round is due, because that round may find another leader.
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

    /// <summary>Starts the server that this agent stopped for a restart. The node keeps the lease throughout.</summary>
    public RunningJob StartAfterRestart()
    {
        // The standbys need time to reconnect, so they get the same grace period as after a failover.
        synchronous.ExpectStandbys();
        return start.AsPrimary(null, CancellationToken.None);
    }

    /// <summary>
    /// Publishes this node as the primary outside an operation. The decision key must be unchanged, so that a primary that is being
    /// replaced cannot overwrite its successor's address.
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
    /// Writes the leader's records in each round: its WAL position, and the synchronous policies under which a commit may have been
    /// acknowledged.
    /// </summary>
    /// <param name="recorded">The recorded policies, as this round has read them.</param>
    public async Task RecordProgressAsync(
        PostgresStatus status, SynchronousPolicyRecord? recorded, bool isFailingOver, CancellationToken cancellationToken)
    {
        LastServing = (status, recorded);
        node.Records.NoteServing();
        var step = synchronous.Look(status, recorded, isFailingOver);
        StoreOperation[] operations =
        [
            .. step.Record is { } policy ? [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())] : Array.Empty<StoreOperation>(),
            .. Identify(node.Cluster, status)
        ];
        if (!await node.Lease.SayAsync(recorded => Progress(recorded, status), operations, cancellationToken)
            || await synchronous.EnforceAsync(step, cancellationToken))
        {
            node.Wake();
        }
    }

    private LastLeader Progress(LastLeader recorded, PostgresStatus status) => recorded with
    {
        Timeline = status.Timeline,
        Lsn = status.Lsn,
        Flushed = status.FlushLsn,
        Replicated = CommitQuorum.Replicated(node.Self.Name, status, [.. node.Config.Nodes.Select(n => n.Name)])
            ?? (recorded.Timeline == status.Timeline ? recorded.Replicated : null),
        DurabilityGaps = status.DurabilityGaps is { Count: > 0 } gaps ? gaps : null,
    };

    /// <summary>
    /// True if a background step-down has stopped the server since this round's probe. If the server is still running, an operator has
    /// started it again.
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
