using PgCluster.Engine.Node;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>Acquires the leader lease for a server that is or was the primary, and writes the leader's records to etcd.</summary>
internal sealed class NodeLeader(
    NodeContext node, LeaseAcquisition acquisition, SynchronousStandbyLoop synchronous, PrimaryStartCheck startCheck, NodeStepDown stepDown,
    ServerStart start)
{
    /// <summary>
    /// The server's status and synchronous policy when it last served clients; null before that. They decide how a crash is handled.
    /// </summary>
    public (PostgresStatus Server, SynchronousPolicyRecord? Policy)? LastServing { get; private set; }

    /// <summary>The timestamp at which this agent last promoted its server; null for never.</summary>
    public long? PromotedAt { get; set; }

    /// <summary>
    /// Acquires the lease for a server that is or was the primary. Returns false if another node holds it, etcd has changed, or the server
    /// lacks WAL.
    /// </summary>
    public async Task<bool> LeadAsync(PostgresStatus status, CancellationToken cancellationToken, LeaseClaim claim = LeaseClaim.Resumption)
    {
        var state = await node.ReadStateAsync(cancellationToken);
        var admission = await acquisition.AdmitAsync(new(node.Self.Name, claim, status, state), cancellationToken);
        if (admission.AwaitsFindings)
        {
            var missingWal = claim == LeaseClaim.Completion
                ? await startCheck.FindEarlierPromotionAsync(status, state, cancellationToken)
                : await startCheck.CompareWithStoreAsync(status, state.LastLeader, cancellationToken);
            var findings = new PeerFindings(missingWal, CannotLead: null, LastLeaderSighting: null);
            admission = await acquisition.AdmitAsync(admission.Request with { Findings = findings }, cancellationToken);
        }

        if (admission.Refusal is not null)
        {
            return false;
        }

        if (node.Lease.CanReattach(state.LastLeader))
        {
            return await node.Lease.ReattachAsync(admission, cancellationToken);
        }

        // Record the policy in the same transaction. If the leader died before its first update, no standby could be elected.
        SynchronousPolicyRecord? policy;
        if (status is { Role: NodeRole.Primary, State: NodeState.Running })
        {
            policy = synchronous.Decide(status, state.Synchronous, isFailingOver: false).Record;
        }
        else if (Lineage.Of(state, recordsAreOutdated: false).AwaitsReplacement && state.LastLeader?.Node != node.Self.Name)
        {
            policy = await synchronous.PrepareReplacementAsync(status, state, cancellationToken);
        }
        else
        {
            policy = null;
        }

        // A standby that completes its promotion is still on the old timeline. Its new one was recorded when it first acquired the lease.
        var timeline = claim == LeaseClaim.Completion ? state.LastLeader!.Timeline : status.Timeline;
        return await acquisition.TakeAsync(
            admission, LastLeader.Resumed(node.Self.Name, timeline, status.Lsn, state.LastLeader), Record(policy), early: null,
            cancellationToken);
    }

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
    /// Publishes this node as the primary, and returns the revision. The node's report is part of the write, so that standbys that see the
    /// address also see a primary. It requires the lease, so that a node that has stalled cannot overwrite its successor's address.
    /// </summary>
    /// <param name="operations">Additional writes of the transaction.</param>
    public async Task<long> PublishAsync(PostgresStatus status, StoreOperation[] operations, CancellationToken cancellationToken)
    {
        operations = [new StoreOperation.Put(node.Keys.Primary, node.Address), node.Report.Put(node.Describe(status)), .. operations];
        if (node.Lease.Holding is not { } holding
            || await node.Store.CommitAsync([holding], operations, cancellationToken) is not { Succeeded: true } commit)
        {
            throw new PgClusterException(Reason.NoPrimary, $"{node.Self.Name} lost the leader lease before it could publish its address");
        }

        NodeLog.Published(node.Logger, node.Address, commit.Revision);
        return commit.Revision;
    }

    /// <summary>
    /// Writes the leader's records in each round: its WAL position, and the synchronous policies under which a commit may have been
    /// acknowledged.
    /// </summary>
    public async Task RecordProgressAsync(
        PostgresStatus status, ClusterState state, bool isFailingOver, CancellationToken cancellationToken)
    {
        LastServing = (status, state.Synchronous);
        node.Records.NoteServing();
        var step = synchronous.Decide(status, state.Synchronous, isFailingOver);
        var isStillLeader = await node.Lease.RecordAsync(recorded => Progress(recorded, status), Record(step.Record), cancellationToken);
        if (!isStillLeader || await synchronous.EnforceAsync(step, cancellationToken))
        {
            node.Wake();
        }

        await acquisition.UpdateRecordAsync(state, status, cancellationToken);
    }

    private static StoreOperation[] Record(SynchronousPolicyRecord? policy) =>
        policy is null ? [] : [policy.Put()];

    private LastLeader Progress(LastLeader recorded, PostgresStatus status) => recorded with
    {
        Timeline = status.Timeline,
        Parent = status.Ancestors is [.., var parent] ? parent : null,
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
