using PgCluster.Engine.Election;
using PgCluster.Engine.Failover;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Membership;
using PgCluster.Engine.Pooling;
using PgCluster.Engine.State;
using PgCluster.Engine.Store;
using PgCluster.Engine.Synchronous;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Nodes;

/// <summary>What a node does to lead with the server it has, as long as it leads, and to stop leading.</summary>
internal sealed class NodeLeader
{
    private readonly NodeContext _node;
    private readonly SynchronousStandbyLoop _synchronous;

    // As it was last seen serving, and what commits waited for then: what a crash is judged by.
    private PostgresStatus? _lastAsPrimary;
    private SynchronousPolicyRecord? _lastPolicy;

    // When this leader's server was started in place after a crash.
    private readonly List<long> _restarts = [];

    // Begun when this leader's server died, and left to whoever takes over.
    private PromotionPause? _pause;

    // Nobody took over from a leader that stepped aside: it does not do so again before it has been well.
    private bool _steppedAside;
    private Task _stepDown = Task.CompletedTask;

    public NodeLeader(NodeContext node, SynchronousStandbyLoop synchronous)
    {
        _node = node;
        _synchronous = synchronous;
        node.Lease.OnLost = (term, why) =>
        {
            // Where only the store cannot be reached, clients still come here.
            BeginPause(term);
            _stepDown = Task.Run(() => StepDownAsync(why, term), CancellationToken.None);
        };
    }

    /// <summary>What is still being done because the lease was lost.</summary>
    public Task SteppingDown => _stepDown;

    /// <summary>Takes the leadership for a server that is, or was, the primary. False when another node has it, or the store has changed meanwhile.</summary>
    public async Task<bool> LeadAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var ballot = await ElectionBallot.ReadAsync(_node.Store, _node.Config, cancellationToken).ConfigureAwait(false);

        // Read again: whoever has led since the look that brought this about has what this server may lack.
        var now = new NodeSituation(_node.Self.Name, status) { Cluster = ballot.State.Cluster, Leader = ballot.State.Leader, LastLeader = ballot.LastLeader, Decision = ballot.State.Operation };
        if (now.IsForeign || now.AnotherOutranks)
        {
            return false;
        }

        // With the leadership, not after it: from a leader that dies before its first word nobody could take over.
        var policy = status.State == NodeState.Running && status.Role == NodeRole.Primary ? _synchronous.Look(status, ballot.State.Synchronous).Record : null;

        // pg_control of a server that crashed may still be on the timeline before its last promotion.
        var timeline = ballot.LastLeader is { } last && last.Node == _node.Self.Name ? Math.Max(last.Timeline, status.Timeline) : status.Timeline;
        return await _node.Lease.TakeAsync(
            ballot.State[StoreKeys.Leader], timeline, status.Lsn, ballot.Unchanged,
            [.. Identify(ballot.State.Cluster, status), .. policy is null ? (IReadOnlyList<StoreOperation>)[] : [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())]],
            early: null, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>What makes the cluster the database system that its leader serves, where nobody has said yet which one it is.</summary>
    public IReadOnlyList<StoreOperation> Identify(ClusterIdentity? known, PostgresStatus status) => known is null && status.SystemIdentifier is { } system
        ? [new StoreOperation.Put(StoreKeys.Cluster, new ClusterIdentity(system, _node.Config.Name, _node.Time.GetUtcNow(), $"agent of {_node.Self.Name}").ToJson())]
        : [];

    /// <summary>This node leads and its server is gone: somebody else takes over at once, or the server comes back in place. Clients wait meanwhile.</summary>
    public async Task RecoverAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (!_node.Lease.IsHeld && !await LeadAsync(situation.Server, cancellationToken).ConfigureAwait(false))
        {
            return;
        }

        var began = _node.History.Now;
        BeginPauseUnlessBegun();
        var policy = await _node.Store.GetSynchronousAsync(cancellationToken).ConfigureAwait(false);
        if (ReleasesLeadership(policy))
        {
            await KillAndReleaseAsync(situation.Server, cancellationToken).ConfigureAwait(false);
            return;
        }

        if (situation.Server.State == NodeState.Crashed)
        {
            _restarts.Add(_node.Time.GetTimestamp());
        }

        if (await StartAsLeaderAsync(cancellationToken).ConfigureAwait(false) is null)
        {
            _node.History.Add(_node.History.Describe("recover", $"PostgreSQL of {_node.Self.Name}, which leads, was down and was started again in place: {situation.Server.Evidence}", began) with
            {
                OldPrimary = _node.Self.Name,
                NewPrimary = _node.Self.Name,
            });
        }

        await EndPauseAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// The same right after a crash, by what the look before it has found: clients wait, and the store has nothing new to say to a leader that holds its lease. False when it
    /// takes a look to decide; nothing has been done then.
    /// </summary>
    public async Task<bool> ReleaseAtOnceAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var isClear = status is { Role: NodeRole.Primary, State: NodeState.Crashed } && _lastAsPrimary is not null && !_node.Intent.StoppedByAgent
            && _node.Lease is { IsHeld: true, Enforced: true } && ReleasesLeadership(_lastPolicy);
        if (isClear)
        {
            BeginPauseUnlessBegun();
            await KillAndReleaseAsync(status, cancellationToken).ConfigureAwait(false);
        }

        return isClear;
    }

    private bool ReleasesLeadership(SynchronousPolicyRecord? policy) =>
        CrashRule.ReleasesLeadership(_node.Config, _node.Self, policy, _lastAsPrimary, _restarts.Select(restart => _node.Time.GetElapsedTime(restart)));

    /// <summary>As a rule the end of the postmaster has been seen before the look that finds it gone, and the pause begun then.</summary>
    private void BeginPauseUnlessBegun()
    {
        if (_pause is null)
        {
            BeginPause(_node.Lease.Term!);
        }
    }

    private async Task KillAndReleaseAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        // Backends outlive their postmaster for a moment, and may commit in it.
        await _node.Server.KillAsync(cancellationToken).ConfigureAwait(false);
        _node.LeaderlessSince = _node.Time.GetTimestamp();
        await _node.Lease.ReleaseAsync($"PostgreSQL ended: {status.Evidence}", cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Starts the server as the primary it was, within the budget for that; steps down when it does not come back, and returns why. Null when it has come back.
    /// </summary>
    public async Task<string?> StartAsLeaderAsync(CancellationToken cancellationToken)
    {
        NodeLog.StartingServer(_node.Logger, NodeRole.Primary);
        using var budget = new CancellationTokenSource(_node.Config.Failover.RestartTimeout, _node.Time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, budget.Token, _node.Lease.Token);
        try
        {
            await _node.Server.StartAsync(linked.Token).ConfigureAwait(false);
            _node.Intend(i => i.Started());
            _node.Wake();
            return null;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            await StepDownAsync($"PostgreSQL did not come back in place: {e.Message}").ConfigureAwait(false);
            return e.Message;
        }
    }

    /// <summary>Starts the server that this agent has stopped for a restart; it leads all the while. Returns as <see cref="StartAsLeaderAsync"/>.</summary>
    public Task<string?> ComeBackAsync()
    {
        // Its standbys need a while to find it again: commits wait for them as for those of a new leader.
        _synchronous.ExpectStandbys();
        return StartAsLeaderAsync(CancellationToken.None);
    }

    /// <summary>Lets clients wait for whoever leads after this term.</summary>
    public PromotionPause BeginPause(string term) => _pause = _node.BeginPause(term);

    /// <summary>Forgets a pause of this node's: the takeover that is under way has its own, of the same id.</summary>
    public void LeavePause() => _pause = null;

    /// <summary>Lets them go on: the server has come back in place.</summary>
    public async Task EndPauseAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _pause, null) is { } pause)
        {
            await pause.EndAsync(null, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Stops the server because this node must not lead: politely within the budget, else by killing it; then gives the leadership back.</summary>
    /// <param name="why">What others are told.</param>
    /// <param name="term">The term that ends; a later one, taken meanwhile, is left alone. Null for whatever term there is.</param>
    public async Task StepDownAsync(string why, string? term = null)
    {
        NodeLog.SteppingDown(_node.Logger, why);
        _node.Intend(i => i.Stop());
        var (began, how) = (_node.History.Now, "stopped");
        using var budget = new CancellationTokenSource(new LeaderTiming(_node.Config.Leader.Ttl).StopBudget, _node.Time);
        try
        {
            await _node.Server.StopAsync(ShutdownMode.Fast, budget.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            await _node.Server.KillAsync(CancellationToken.None).ConfigureAwait(false);
            how = "killed, because it did not stop in time";
        }

        _node.History.Add(_node.History.Describe("step-down", $"{why}; PostgreSQL of {_node.Self.Name} was {how}", began) with { OldPrimary = _node.Self.Name });
        try
        {
            if (term is null || _node.Lease.Term == term)
            {
                await _node.Lease.ReleaseAsync(why, CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (PgClusterException e)
        {
            _node.LogFailure(e);
        }

        _node.Wake();
    }

    /// <summary>
    /// Publishes this node as the primary outside an operation. The decision must stand as it was read: a primary that is being replaced must not
    /// publish itself over its successor.
    /// </summary>
    public async Task PublishAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var entry = await _node.Store.GetAsync(StoreKeys.Operation, cancellationToken).ConfigureAwait(false);
        var commit = await _node.Store.CommitAsync(
            [StoreCondition.Unchanged(StoreKeys.Operation, entry)],
            [
                new StoreOperation.Put(_node.Keys.Primary, _node.Address),
                _node.Report.Put(_node.Describe(status)),
            ],
            cancellationToken).ConfigureAwait(false);
        if (!commit.Succeeded)
        {
            throw new PgClusterException(Reason.PlanStale, "an operation was announced while the primary was being published; trying again");
        }

        NodeLog.Published(_node.Logger, _node.Address, commit.Revision);
    }

    /// <summary>What a leader says at each look: how far it has come, and the synchronous policies under which a commit may have been acknowledged.</summary>
    /// <param name="recorded">The policies on record, as this round has read them.</param>
    public async Task SpeakAsync(PostgresStatus status, SynchronousPolicyRecord? recorded, CancellationToken cancellationToken)
    {
        (_lastAsPrimary, _lastPolicy) = (status, recorded);
        var step = _synchronous.Look(status, recorded);
        StoreOperation[] operations = [.. step.Record is { } policy ? [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())] : Array.Empty<StoreOperation>(), .. Identify(_node.Cluster, status)];
        if (!await _node.Lease.SayAsync(status.Timeline, status.Lsn, operations, cancellationToken).ConfigureAwait(false)
            || await _synchronous.EnforceAsync(step, cancellationToken).ConfigureAwait(false))
        {
            _node.Wake();
        }
    }

    /// <summary>Stops this server, whose node is not well, so that another one leads; clients wait meanwhile.</summary>
    public Task StepAsideAsync()
    {
        _steppedAside = true;
        BeginPause(_node.Lease.Term!);
        return StepDownAsync("the observers agree that this node is not healthy");
    }

    /// <summary>True when the observers agree that this leader is not well, and another node is which may lead.</summary>
    public bool AnotherIsBetter()
    {
        var well = _node.IsHealthy(_node.Self.Name);
        _steppedAside &= well != true;

        var anotherIsWell = _node.Config.Nodes.Any(n => n.Name != _node.Self.Name && !n.NoFailover && !_node.IsSuspended(n.Name) && _node.IsHealthy(n.Name) == true);
        return !_steppedAside && StepAsideRule.MakesWay(well, anotherIsWell, _node.Lease.HeldFor, _node.Config.Health);
    }
}
