using PgCluster.Engine.Node;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>Acquires the leader lease for a standby and promotes it, in an automatic or a planned failover.</summary>
internal sealed class NodePromotion(
    NodeContext node, LeaseAcquisition acquisition, NodeLeader leader, NodeElection election, NodeStepDown stepDown,
    SynchronousStandbyLoop synchronous, PrimaryStartCheck startCheck)
{
    /// <summary>Acquires the lease for the winner of an election. Returns false if it is not admitted, or etcd has changed.</summary>
    public async Task<bool> TakeLeaseAsElectedAsync(
        ElectionBallot ballot, bool leaderKeyHasExpired, OperationDecision decided, PostgresStatus standby, EarlyLease lease,
        CancellationToken cancellationToken)
    {
        // The votes have no objection if this node has won and need not fetch WAL first. Without findings, the admission is refused.
        var isReady = ballot.Verdict is { Source: null } verdict && verdict.Winner == node.Self.Name;

        // The last leader needs no votes for its own commits, which it lacks if its disk has reverted to the time before its promotion.
        var missingWal = isReady ? await startCheck.FindEarlierPromotionAsync(standby, ballot.State, cancellationToken) : null;
        var request = new LeaseRequest(node.Self.Name, LeaseClaim.Election, standby, ballot.State)
        {
            LeaderKeyHasExpired = leaderKeyHasExpired,
            Findings = isReady ? new PeerFindings(missingWal, CannotLead: null, LastLeaderSighting: null) : null,
        };
        return await acquisition.AdmitAsync(request, cancellationToken) is { Refusal: null } admission
            && await TakeLeaseAsync(admission, ballot.Voters, decided, lease, cancellationToken);
    }

    /// <summary>Promotes a standby that the leader key already names. Returns false if the lease could not be reacquired.</summary>
    public async Task<bool> FinishAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        var name = node.Self.Name;
        var server = situation.Server;
        var decided = situation.Decision is { State: DecisionState.Promoted } decision && decision.Target == name
            ? decision
            : new(Guid.CreateVersion7(node.Time.GetUtcNow()).ToString("n"), DecisionState.Promoted, situation.LastLeader?.Node, name);
        if (!node.Lease.IsHeld && !await leader.LeadAsync(server, cancellationToken, LeaseClaim.Completion))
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
    /// Promotes the target of an operation. One transaction decides the operation and acquires the lease. After that, only a failure of
    /// this server can prevent the promotion, even if the caller dies.
    /// </summary>
    public async Task<Promotion> PromoteForAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        using var gate = await node.Jobs.EnterIdleAsync(cancellationToken);
        await using var lease = node.Lease.RequestEarly(cancellationToken);
        var (server, state) = await node.ProbeAndReadAsync(cancellationToken);
        node.Standing.ThrowIfUnmanaged(server);
        // The caller repeats its request, and an earlier one has already decided the operation and acquired the lease.
        if (state.Operation is { State: DecisionState.Promoted } repeated && node.Lease.IsHeld
            && (repeated.Id, repeated.Target) == (operation.Id, node.Self.Name))
        {
            return await PromoteAndPublishAsync(repeated, server);
        }

        // In a planned failover, the leader has recorded that it stopped for this operation. Otherwise the failover is forced.
        var claim = state.Leader?.YieldsTo == operation.Id ? LeaseClaim.Transfer : LeaseClaim.Force;
        var request = new LeaseRequest(node.Self.Name, claim, server, state)
        {
            Operation = (operation.Id, new StoreCondition.CreateRevisionIs(operation.LockKey, operation.LockRevision)),
        };
        var admission = await acquisition.AdmitAsync(request, cancellationToken);
        if (admission.AwaitsFindings)
        {
            admission = await acquisition.AdmitAsync(await election.CollectForcedVotesAsync(request, cancellationToken), cancellationToken);
        }

        if (admission.Refusal is { } refusal)
        {
            throw refusal;
        }

        var decided = state.Operation! with { State = DecisionState.Promoted };
        if (!await TakeLeaseAsync(admission, voters: null, decided, lease, cancellationToken))
        {
            throw new PgClusterException(
                Reason.LockLost, $"cannot promote {node.Self.Name}: operation {operation.Id} no longer holds the cluster lock");
        }

        return await PromoteAndPublishAsync(decided, admission.Request.Server);
    }

    /// <param name="voters">See <see cref="ElectionBallot.Voters"/>.</param>
    private async Task<bool> TakeLeaseAsync(
        LeaseAdmission admission, IReadOnlyList<string>? voters, OperationDecision decided, EarlyLease lease,
        CancellationToken cancellationToken)
    {
        // The server is running, even if its start job was cancelled. From now on, an exit is a crash.
        node.Intend(i => i.Started());
        var (name, _, standby, state) = admission.Request;
        var timeline = LastLeader.NextTimeline(AbandonedTimeline.HighestFor(standby, state), state.LastLeader);

        // Keep the earlier policies recorded for standbys that have not reached the fork position yet.
        var own = await synchronous.PrepareAsync(standby, state, voters, cancellationToken);
        var earlier = state.Synchronous ?? SynchronousList.None.Of(state.LastLeader?.Node ?? "", 0);
        var policy = own.Of(name, timeline).Before(earlier.EndedAt(WalPosition.Of(standby)));
        return await acquisition.TakeAsync(
            admission, LastLeader.Promoted(name, timeline, standby.Lsn, state.LastLeader),
            [
                (decided with { Timeline = timeline }).Put(),
                policy.Put(),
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
        leader.PromotedAt = node.Time.GetTimestamp();

        // Clients are waiting, so publish in one write and without another probe.
        var status = before with
        {
            Role = NodeRole.Primary,
            State = NodeState.Running,
            Timeline = timeline,
            Ancestors = null,
            ReplayLsn = null,
            LastCommitAt = null,
            UpstreamAddress = null
        };
        node.Status = status;
        var revision = await leader.PublishAsync(status, [(decided with { Timeline = timeline }).Put()], CancellationToken.None);
        NodeLog.Promoted(node.Logger, decided.Id, timeline, promoted.TotalMilliseconds);
        return new Promotion(
            timeline, node.Address, revision, promoted.TotalMilliseconds,
            (node.Time.GetElapsedTime(began) - promoted).TotalMilliseconds);
    }
}
