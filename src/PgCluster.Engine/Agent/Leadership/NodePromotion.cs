using System.Globalization;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>How a standby takes the leader lease and is promoted, in an automatic or a planned failover.</summary>
internal sealed class NodePromotion(NodeContext node, NodeLeader leader, NodeStepDown stepDown, SynchronousStandbyLoop synchronous)
{
    /// <summary>
    /// Takes the leadership for the winner of an election. False when the store has changed, or the server is no standby.
    /// </summary>
    /// <param name="leaderKey">The leader key as it must still be; null for absent.</param>
    public async Task<bool> TakeLeaseAsElectedAsync(
        ElectionBallot ballot, StoreEntry? leaderKey, OperationDecision decided, PostgresStatus standby, EarlyLease lease,
        CancellationToken cancellationToken) =>
        CommitQuorum.IsStandby(standby) && await TakeLeaseAsync(
            ballot, leaderKey, decided with { Timeline = LastLeader.NextTimeline(standby.Timeline, ballot.LastLeader) }, standby,
            WalPosition.Of(standby),
            ballot.State.Unchanged(StoreKeys.LeaderHeartbeat), lease, cancellationToken);

    /// <summary>Promotes a standby that the leader key already names. False when the lease could not be taken up.</summary>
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
    /// Decides a running operation for this node and takes the leadership, in one transaction: from here on nothing but this server's own
    /// failure keeps it from becoming the primary, also when the caller is gone.
    /// </summary>
    public async Task<OperationDecision> DecideForSelfAsync(
        OperationToken operation, PostgresStatus before, CancellationToken cancellationToken)
    {
        var lease = node.Lease.AskEarly(cancellationToken);
        await using var unclaimed = lease;

        // The caller's probe may be from before the old primary's last WAL, and the position of the fork goes on record.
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

        // A leader that did not stop for this operation may be writing.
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

    /// <summary>Takes the leadership for a server that is going to be promoted.</summary>
    /// <param name="fork">Where the server's WAL ends; null when that is unknown.</param>
    private async Task<bool> TakeLeaseAsync(
        ElectionBallot ballot, StoreEntry? leaderKey, OperationDecision decided, PostgresStatus before, WalPosition? fork,
        StoreCondition condition,
        EarlyLease lease, CancellationToken cancellationToken)
    {
        // It runs, even if the job that started it was cancelled: from here on its end is a crash.
        node.Intend(i => i.Started());

        // The earlier policies stay on record for standbys that have yet to reach the fork.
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

    /// <summary>Promotes the server and publishes it; only as the leader. Starts no round: the poolers come first.</summary>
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
            // Half promoted is as good as promoted: it must not run when somebody else leads.
            await stepDown.RunAsync($"the promotion failed: {e.Message}");
            throw;
        }

        var promoted = node.Time.GetElapsedTime(began);

        // One write and no look first: clients wait for it. Its report goes with it, so that standbys which see the key find the node to be
        // a primary.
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
