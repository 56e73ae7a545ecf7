using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// The admission rule: whether a node may acquire the leader lease, and so accept writes. The lease requires its result.
/// docs/contributing/leader-election.md shows the rule as a table.
/// </summary>
/// <remarks>
/// Invariant: every key of etcd that the decision has read is a condition of the transaction that acquires the lease. For example, pg02
/// is admitted, and an operator then suspends it. The rule has read that node's suspension as absent, so the transaction fails. Read etcd
/// only through <see cref="_state"/>, which records the keys.
/// </remarks>
internal sealed class LeaseAdmission
{
    // The records that a new term replaces. Every key that the rule reads is added.
    private readonly SortedSet<string> _keys = new(StringComparer.Ordinal)
    {
        StoreKeys.Leader, StoreKeys.LastLeader, StoreKeys.Operation, StoreKeys.Synchronous, StoreKeys.Cluster,
    };

    private readonly ClusterState _state;
    private readonly AgentFacts _agent;

    public LeaseAdmission(LeaseRequest request, AgentFacts agent)
    {
        Request = request;
        _agent = agent;
        _state = request.State.Recording(_keys);
        // Each condition below returns why it does not hold, or null if it holds. The first one that fails is the obstacle. The order
        // matters, because later conditions rely on what Mandate and LeaseIsFree have verified.
        var obstacle = Refuse(Reason.PlanStale, ClusterIsOpen() ?? Mandate() ?? SiteIsInService() ?? LeaseIsFree())
            ?? Refuse(Reason.TargetNotEligible, DataIsCurrent() ?? CanBeFenced() ?? request.Findings?.CannotLead)
            ?? Refuse(Reason.OldPrimaryStillRunning, LastLeaderHasStopped());
        var isStoppedPrimary = Server.Role == NodeRole.Primary && Server.PostmasterPid == 0;
        var mayLackWal = Claim is LeaseClaim.Election or LeaseClaim.Force or LeaseClaim.Completion || isStoppedPrimary;
        AwaitsFindings = obstacle is null && mayLackWal && request.Findings is null;
        Refusal = obstacle ?? Refuse(Reason.DataLossNotAllowed, NoWalIsMissing());
        Assertion.Holds(Refusal is not null || !AwaitsFindings);
    }

    public LeaseRequest Request { get; }

    /// <summary>The first condition that fails; null if the node is admitted.</summary>
    public PgClusterException? Refusal { get; }

    /// <summary>True if only <see cref="LeaseRequest.Findings"/> are missing. Collecting them detaches standbys or raises alerts.</summary>
    public bool AwaitsFindings { get; }

    private string Node => Request.Node;

    private LeaseClaim Claim => Request.Claim;

    private PostgresStatus Server => Request.Server;

    private Lineage Lineage => Lineage.Of(_state, _agent.RecordsAreOutdated);

    /// <summary>
    /// True if this node has acquired the lease, but has not served as the primary yet. Only a running primary records a flushed position.
    /// </summary>
    private bool IsPromotionPending => _state.LastLeader is { Flushed: null } last && last.Node == Node;

    /// <summary>The conditions of the transaction that writes the leader key: the facts of the decision are unchanged.</summary>
    /// <exception cref="PgClusterException">The <see cref="Refusal"/>.</exception>
    public IReadOnlyList<StoreCondition> GetConditions()
    {
        if (Refusal is not null)
        {
            throw Refusal;
        }

        var conditions = _keys.Select(ConditionOn).ToList();
        if (Request.Operation?.HoldsLock is { } holdsLock)
        {
            conditions.Add(holdsLock);
        }

        return conditions;
    }

    private StoreCondition ConditionOn(string key) =>
        key == StoreKeys.Leader && Request.LeaderKeyHasExpired ? new StoreCondition.Absent(key) : _state.Unchanged(key);

    private PgClusterException? Refuse(Reason reason, string? why) =>
        why is null ? null : new(reason, $"{Node} cannot acquire the leader lease: {why}") { Target = Node };

    private string? ClusterIsOpen() => _state.IsReleased ? "the cluster was released" : Lineage.LeaseObstacle;

    /// <summary>Why the grounds of the claim do not hold, or no longer hold; null if they do.</summary>
    private string? Mandate() => Claim switch
    {
        LeaseClaim.Resumption when Lineage.IsSuperseded(Node, Server, _state.Leader, _state.Operation) =>
            "another node has become the leader",
        LeaseClaim.Completion when !IsPromotionPending => "its promotion is no longer pending",
        LeaseClaim.Election when _state.IsSuspended => "the cluster is in maintenance mode",
        LeaseClaim.Election when _state[StoreKeys.SuspendedNodes + Node] is not null => "it is out of service",
        LeaseClaim.Election when _agent.IsRemote => $"it is at the remote site {_agent.Site}",
        LeaseClaim.Transfer or LeaseClaim.Force => OperationNamesNode(_state.Operation),
        _ => null,
    };

    private string? OperationNamesNode(OperationDecision? current)
    {
        if (current is null || current.Id != Request.Operation?.Id)
        {
            return $"operation {Request.Operation?.Id} is no longer the cluster's current operation";
        }

        if (current.State != DecisionState.Running || current.Target != Node)
        {
            return $"operation {current.Id} has state {current.State} and target {current.Target}";
        }

        if (_agent.IsRemote && current.Site != _agent.Site)
        {
            return $"operation {current.Id} is not a move to the site {_agent.Site}";
        }

        return null;
    }

    /// <summary>
    /// Keeps a site that the other one has replaced from having a second leader. Without a witness, the members of a lost site's etcd form
    /// a quorum again when they return.
    /// </summary>
    private string? SiteIsInService()
    {
        var lostSite = _state[StoreKeys.LostSite]?.Value;
        if (_agent.IsStoreReplaced)
        {
            return "the other site has built a new etcd";
        }

        // The remaining conditions keep a site from starting a primary automatically. An operator has requested these two claims. A
        // transfer succeeds a leader that holds the lease in this etcd, and -Force is how an operator overrules the conditions.
        if (Claim is LeaseClaim.Transfer or LeaseClaim.Force)
        {
            return null;
        }

        // /lost-site names the site that a forced move has replaced, and bars its nodes. A node of the other site finds the key in the etcd
        // that the move has built. It need not wait for the lost site, which cannot replace this etcd in turn: StoreCopier saves no copy
        // while the key exists.
        if (lostSite is not null)
        {
            return lostSite == _agent.Site ? $"a forced move has replaced the site {lostSite}" : null;
        }

        // The silent site may have replaced this one while it was down, so no new primary may start here. A primary that is already running
        // is not a new one. StoreDuty stops it if the other site reports a newer etcd.
        if (_agent.SilentSite is { } site && Server is not { Role: NodeRole.Primary, PostmasterPid: > 0 })
        {
            return $"the site {site} does not respond, and may have the primary; if it has not, run Invoke-PgFailover -Force";
        }

        return null;
    }

    private string? LeaseIsFree() => (Claim, _state.Leader) switch
    {
        (LeaseClaim.Transfer, var leader) =>
            leader?.YieldsTo == Request.Operation?.Id ? null : "the leader has not stopped for this operation",
        // The leader key may still exist, but the leader has sent no heartbeat for a whole lease, so its server has stopped.
        (LeaseClaim.Election, _) when _state.Heartbeat is { } latest && latest == _agent.ExpiredHeartbeat => null,
        (_, { } leader) when leader.Node != Node => $"{leader.Node} still holds the leader lease",
        _ => null,
    };

    private string? DataIsCurrent() => Lineage.Judge(Server) switch
    {
        Ancestry.Foreign => "its data directory belongs to another cluster",
        Ancestry.Replaced => "it has data that the cluster has since replaced",
        _ when Claim != LeaseClaim.Resumption && !CommitQuorum.IsStandby(Server) =>
            $"it is not a running standby (role {Server.Role}, state {Server.State})",
        _ => null,
    };

    private string? CanBeFenced() => _agent.IsSteppingDown ? "it is still stepping down" : _agent.WatchdogFault;

    private string? LastLeaderHasStopped()
    {
        // No other node was the last leader, or LeaseIsFree has verified that the leader has stopped for this transfer.
        if (_state.LastLeader is not { } last || last.Node == Node || Claim == LeaseClaim.Transfer)
        {
            return null;
        }

        // Another node is recorded as the last leader. Mandate has then passed a resumption only if Lineage.IsSuperseded is false, which
        // means that this server was promoted after that leader, to a later timeline.
        var isAlreadyPromoted = Claim == LeaseClaim.Resumption;
        var hasReleasedLease = last.Left is not null;

        // If such a server is running, it already accepts writes, and only its lease makes the last leader stop. A last leader that has
        // released its lease has stopped anyway.
        if (isAlreadyPromoted && (Server.PostmasterPid != 0 || hasReleasedLease))
        {
            return null;
        }

        if ((Request.Findings?.LastLeaderSighting ?? _agent.ReplacedPrimary) is { } sighting)
        {
            return sighting;
        }

        if (_agent.IsPromised)
        {
            return $"it has promised {last.Node} not to replace it (leader.failsafe)";
        }

        // Only a promotion needs this proof. The expiry of a lease proves a stop only if the leader's software watchdog was armed.
        if (!isAlreadyPromoted && last.MayStillRun && !IsWaived(Waiver.UnprovenStop))
        {
            return $"{last.Node} may still be the primary, because its software watchdog was disarmed";
        }

        return null;
    }

    private string? NoWalIsMissing()
    {
        if (AwaitsFindings)
        {
            return "its WAL has not been compared with that of the other nodes";
        }

        // For a transfer, LeaseIsFree has verified that the leader key exists. Its position is the start of the checkpoint record, so the
        // replay must be beyond it. An unknown replay position fails too.
        if (Claim is LeaseClaim.Transfer && _state.Leader!.Checkpoint is { } checkpoint && !(Server.ReplayLsn > checkpoint))
        {
            return $"it has not replayed the shutdown checkpoint at {checkpoint}";
        }

        return IsWaived(Waiver.DataLoss) ? null : Request.Findings?.MissingWal;
    }

    /// <summary>True if a forced failover has this waiver. Mandate has verified that its operation is the one in etcd.</summary>
    private bool IsWaived(string waiver) => Claim == LeaseClaim.Force && _state.Operation!.Waives(waiver);
}
