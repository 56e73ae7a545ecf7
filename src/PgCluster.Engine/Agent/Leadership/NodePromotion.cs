using System.Globalization;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Acquires the leader lease for a standby and promotes it, in an automatic or a planned failover.</summary>
internal sealed class NodePromotion(NodeContext node, NodeLeader leader, NodeStepDown stepDown, SynchronousStandbyLoop synchronous)
{
    /// <summary>
    /// Acquires the lease for the winner of an election. Returns false if etcd has changed or the server is not a standby.
    /// </summary>
    /// <param name="leaderKey">The leader key that the transaction must find; null if it must be absent.</param>
    public async Task<bool> TakeLeaseAsElectedAsync(
        ElectionBallot ballot, StoreEntry? leaderKey, OperationDecision decided, PostgresStatus standby, EarlyLease lease,
        CancellationToken cancellationToken) =>
        CommitQuorum.IsStandby(standby) && await TakeLeaseAsync(
            ballot, leaderKey, decided with { Timeline = LastLeader.NextTimeline(standby.Timeline, ballot.LastLeader) }, standby,
            WalPosition.Of(standby),
            ballot.State.Unchanged(StoreKeys.LeaderHeartbeat), lease, cancellationToken);

    /// <summary>Promotes a standby that the leader key already names. Returns false if the lease could not be reacquired.</summary>
    public async Task<bool> FinishAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        var (name, server) = (node.Self.Name, situation.Server);
        var decided = situation.Decision is { State: DecisionState.Promoted } decision && decision.Target == name
            ? decision
            : new(Guid.CreateVersion7(node.Time.GetUtcNow()).ToString("n"), DecisionState.Promoted, situation.LastLeader?.Node, name);
        if (!node.Lease.IsHeld && !await leader.LeadAsync(server with { Timeline = server.Timeline + 1 }, cancellationToken))
        {
            return false;
        }

        var began = node.History.Now;
        var promotion = await PromoteAndPublishAsync(decided, server);
        var why = $"{name} had acquired the leader lease, but its agent stopped before the promotion; the restarted agent completed it";
        node.History.Add(node.History.Describe(OperationKinds.Takeover, why, began) with
        {
            OldPrimary = decided.From,
            NewPrimary = name,
            Forced = true,
            Timeline = promotion.Timeline,
        });
        return true;
    }

    /// <summary>
    /// Decides a running operation in favor of this node and acquires the lease, in one transaction. After that, only a failure of this
    /// server can prevent the promotion, even if the caller dies.
    /// </summary>
    public async Task<OperationDecision> DecideForSelfAsync(
        OperationToken operation, PostgresStatus before, CancellationToken cancellationToken)
    {
        var lease = node.Lease.RequestEarly(cancellationToken);
        await using var unclaimed = lease;

        // Probe again: the caller's probe may predate the old primary's last WAL, and the fork position is recorded in etcd.
        var probe = node.Server.ProbeAsync(cancellationToken);
        var read = ElectionBallot.ReadAsync(node.Store, node.Config, cancellationToken);
        await Task.WhenAll(probe, read);
        var (current, ballot) = (await probe, await read);
        if (ballot.State.Operation is not { } running || running.Id != operation.Id)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"operation {operation.Id} is no longer the cluster's current operation") { Target = node.Self.Name };
        }

        if (running.State == DecisionState.Promoted && running.Target == node.Self.Name && node.Lease.IsHeld)
        {
            return running;
        }

        if (running.State != DecisionState.Running || running.Target != node.Self.Name)
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"cannot promote {node.Self.Name}: operation {operation.Id} has state {running.State} and target {running.Target}")
            {
                Target = node.Self.Name
            };
        }

        // A leader that did not stop for this operation may still be accepting writes.
        if (ballot.State.Leader is { } other && other.Node != node.Self.Name && other.YieldsTo != operation.Id)
        {
            throw new PgClusterException(
                Reason.PlanStale,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{other.Node} still holds the leader lease, which expires {node.Config.Leader.Ttl.TotalSeconds:0.###} s after "
                        + $"its last renewal"))
            {
                Target = other.Node
            };
        }

        var decided =
            running with { State = DecisionState.Promoted, Timeline = LastLeader.NextTimeline(before.Timeline, ballot.LastLeader) };
        return await TakeLeaseAsync(
            ballot, ballot.State[StoreKeys.Leader], decided, before, CommitQuorum.IsStandby(current) ? WalPosition.Of(current) : null,
            new StoreCondition.CreateRevisionIs(operation.LockKey, operation.LockRevision), lease, cancellationToken)
            ? decided
            : throw new PgClusterException(
                Reason.LockLost, $"cannot promote {node.Self.Name}: operation {operation.Id} no longer holds the cluster lock");
    }

    /// <summary>Acquires the lease for a server that is about to be promoted.</summary>
    /// <param name="fork">Where the server's WAL ends; null when that is unknown.</param>
    private async Task<bool> TakeLeaseAsync(
        ElectionBallot ballot, StoreEntry? leaderKey, OperationDecision decided, PostgresStatus before, WalPosition? fork,
        StoreCondition condition,
        EarlyLease lease, CancellationToken cancellationToken)
    {
        // The server is running, even if its start job was cancelled. From now on, an exit is a crash.
        node.Intend(i => i.Started());

        // Keep the earlier policies recorded for standbys that have not reached the fork position yet.
        var own = await synchronous.PrepareAsync(before, ballot, cancellationToken);
        var earlier = ballot.State.Synchronous ?? SynchronousList.None.Of(ballot.LastLeader?.Node ?? "", 0);
        var policy = own.Of(node.Self.Name, decided.Timeline).Before(fork is null ? earlier : earlier.EndedAt(fork));
        return await node.Lease.TakeAsync(
            leaderKey, LastLeader.Promoted(node.Self.Name, decided.Timeline, fork?.Lsn ?? before.Lsn, ballot.LastLeader),
            [.. ballot.Unchanged, condition],
            [
                new StoreOperation.Put(StoreKeys.Operation, decided.ToJson()),
                new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson()), .. leader.Identify(ballot.State.Cluster, before)
            ],
            lease, cancellationToken);
    }

    /// <summary>
    /// Promotes the server and publishes its address. Requires the lease. It does not wake the main loop, because resuming the poolers is
    /// more urgent.
    /// </summary>
    public async Task<Promotion> PromoteAndPublishAsync(OperationDecision decided, PostgresStatus before)
    {
        var began = node.Time.GetTimestamp();
        int timeline;
        try
        {
            timeline = await node.Server.Replication.PromoteAsync(node.Lease.Token, node.Lease.Timeline);
        }
        catch (PgClusterException e)
        {
            // A partly promoted server may already accept writes, so it must be stopped before another node is elected.
            await stepDown.RunAsync($"the promotion failed: {e.Message}");
            throw;
        }

        var promoted = node.Time.GetElapsedTime(began);

        // Clients are waiting, so publish in one write and without another probe. The node's report is part of that write, so that standbys
        // that see the key also see that the node is a primary.
        var now = node.Status = before with
        {
            Role = NodeRole.Primary,
            State = NodeState.Running,
            Timeline = timeline,
            ReplayLsn = null,
            UpstreamAddress = null
        };
        var published = await node.Store.CommitAsync(
            [],
            [
                new StoreOperation.Put(node.Keys.Primary, node.Address),
                node.Report.Put(node.Describe(now)),
                new StoreOperation.Put(StoreKeys.Operation, (decided with { Timeline = timeline }).ToJson()),
            ],
            CancellationToken.None);
        NodeLog.Published(node.Logger, node.Address, published.Revision);
        NodeLog.Promoted(node.Logger, decided.Id, timeline, promoted.TotalMilliseconds);
        return new Promotion(
            timeline, node.Address, published.Revision, promoted.TotalMilliseconds,
            (node.Time.GetElapsedTime(began) - promoted).TotalMilliseconds);
    }
}
