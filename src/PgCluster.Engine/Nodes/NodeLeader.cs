using PgCluster.Engine.Election;
using PgCluster.Engine.Failover;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Membership;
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
    private readonly PrimaryStartCheck _startCheck;

    // As it was last seen serving, and what commits waited for then: what a crash is judged by.
    private PostgresStatus? _lastAsPrimary;
    private SynchronousPolicyRecord? _lastPolicy;

    // When this leader's server was started in place after a crash.
    private readonly List<long> _restarts = [];

    // The start of the server, which lasts as long as its crash recovery, and what ends the wait for it.
    private Task<string?> _start = Task.FromResult<string?>(null);
    private Func<Task>? _endStart;
    private Task _stepDown = Task.CompletedTask;

    public NodeLeader(NodeContext node, SynchronousStandbyLoop synchronous, PrimaryStartCheck startCheck)
    {
        (_node, _synchronous, _startCheck) = (node, synchronous, startCheck);
        Pause = new LeaderPause(node);
        node.Lease.OnLost = (term, why) =>
        {
            // Where only the store cannot be reached, clients still come here.
            Pause.Begin(term);
            _stepDown = Task.Run(() => StepDownAsync(why, term), CancellationToken.None);
        };
    }

    public LeaderPause Pause { get; }

    /// <summary>What is still being done because the lease was lost.</summary>
    public Task SteppingDown => _stepDown;

    private TimeSpan StopBudget => new LeaderTiming(_node.Config.Leader.Ttl).StopBudget;

    /// <summary>Takes the leadership for a server that is, or was, the primary. False when another node has it, the store has changed, or the server lacks WAL.</summary>
    public async Task<bool> LeadAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var ballot = await ElectionBallot.ReadAsync(_node.Store, _node.Config, cancellationToken);

        // Read again: whoever has led since the look that brought this about has what this server may lack.
        var now = new NodeSituation(_node.Self.Name, status) { Cluster = ballot.State.Cluster, Leader = ballot.State.Leader, LastLeader = ballot.LastLeader, Decision = ballot.State.Operation };
        if (now.IsForeign || now.AnotherOutranks || (status is { Role: NodeRole.Primary, PostmasterPid: 0 }
            && await _startCheck.CompareWithStoreAsync(status, ballot.LastLeader, cancellationToken) is not null))
        {
            return false;
        }

        // With the leadership, not after it: from a leader that dies before its first word nobody could take over.
        var policy = status.State == NodeState.Running && status.Role == NodeRole.Primary ? _synchronous.Look(status, ballot.State.Synchronous).Record : null;
        return await _node.Lease.TakeAsync(
            ballot.State[StoreKeys.Leader], LastLeader.Resumed(_node.Self.Name, status.Timeline, status.Lsn, ballot.LastLeader), ballot.Unchanged,
            [.. Identify(ballot.State.Cluster, status), .. policy is null ? (IReadOnlyList<StoreOperation>)[] : [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())]],
            early: null, cancellationToken);
    }

    /// <summary>What makes the cluster the database system that its leader serves, where nobody has said yet which one it is.</summary>
    public IReadOnlyList<StoreOperation> Identify(ClusterIdentity? known, PostgresStatus status) => known is null && status.SystemIdentifier is { } system
        ? [new StoreOperation.Put(StoreKeys.Cluster, new ClusterIdentity(system, _node.Config.Name, _node.Time.GetUtcNow(), $"agent of {_node.Self.Name}").ToJson())]
        : [];

    /// <summary>No node leads, and the stopped server was the last primary: takes the leadership and starts the server.</summary>
    public async Task LeadAgainAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        var isOutdated = _node.Records.IsOutdated;
        if (await LeadAsync(situation.Server, cancellationToken)
            && !await FindLostWalAsync(situation, isOutdated, cancellationToken))
        {
            await StartInRoundAsync(null, cancellationToken);
        }
    }

    /// <summary>This node leads and its server is gone: a standby takes over at once, or the server is started in place. Clients wait meanwhile.</summary>
    public async Task RecoverAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (!_start.IsCompleted || (!_node.Lease.IsHeld && !await LeadAsync(situation.Server, cancellationToken)))
        {
            return;
        }

        Pause.BeginUnlessBegun();
        if (ReleasesLeadership(await _node.Store.GetSynchronousAsync(cancellationToken)))
        {
            await KillAndReleaseAsync($"PostgreSQL ended: {situation.Server.Evidence}", cancellationToken);
            return;
        }

        if (await FindLostWalAsync(situation, _node.Records.IsOutdated, cancellationToken))
        {
            return;
        }

        if (situation.Server.State == NodeState.Crashed)
        {
            _restarts.Add(_node.Time.GetTimestamp());
        }

        await StartInRoundAsync($"PostgreSQL of {_node.Self.Name}, which leads, was down and was started again in place: {situation.Server.Evidence}", cancellationToken);
    }

    /// <summary>
    /// The same right after a crash, by what the previous round has found: clients wait, and the store has nothing new to say to a
    /// leader that holds its lease. False when it takes a whole round to decide; nothing has been done then.
    /// </summary>
    public async Task<bool> ReleaseAtOnceAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        // When a backend is killed, the postmaster stays and runs crash recovery.
        var hasCrashed = status.State == NodeState.Crashed
            || (status is { State: NodeState.Starting, ShuttingDown: false } && status.PostmasterPid == _lastAsPrimary?.PostmasterPid);
        var isClear = hasCrashed && status.Role == NodeRole.Primary && _lastAsPrimary is not null && !_node.Intent.StoppedByAgent && _start.IsCompleted
            && _node.Lease is { IsHeld: true, Enforced: true } && ReleasesLeadership(_lastPolicy);
        if (isClear)
        {
            Pause.BeginUnlessBegun();
            var what = status.State == NodeState.Crashed ? "PostgreSQL ended" : "a process of PostgreSQL crashed";
            await KillAndReleaseAsync($"{what}: {status.Evidence}", cancellationToken);
        }

        return isClear;
    }

    /// <summary>
    /// Starts the server and waits a moment for it. The loop must not wait for a long crash recovery: <see cref="LeaderFitness"/> decides
    /// in each round whether a standby should take over instead.
    /// </summary>
    /// <param name="recovery">What the history says once the server is up; null for nothing.</param>
    public Task StartInRoundAsync(string? recovery, CancellationToken cancellationToken)
    {
        _start = _start.IsCompleted ? StartAsync(recovery, cancellationToken) : _start;
        return Task.WhenAny(_start, Task.Delay(_node.Config.Agent.ProbeInterval * 2, _node.Time, cancellationToken));
    }

    /// <summary>Starts the server that this agent has stopped for a restart; it leads all the while. Returns why it is not up; null when it is.</summary>
    public async Task<string?> ComeBackAsync()
    {
        // Its standbys need a while to find it again: commits wait for them as for those of a new leader.
        _synchronous.ExpectStandbys();
        var timeout = _node.Config.Failover.RestartTimeout;
        try
        {
            return await (_start = StartAsync(null, CancellationToken.None)).WaitAsync(timeout, _node.Time);
        }
        catch (TimeoutException)
        {
            return $"PostgreSQL is still starting after {DurationText.Format(timeout)} (failover.restart_timeout)";
        }
    }

    /// <summary>Stops the server because this node must not lead: by a fast shutdown if that is quick, else by a kill. Then releases the leadership.</summary>
    /// <param name="why">What others are told.</param>
    /// <param name="term">The term that ends; a later one, taken meanwhile, is left alone. Null for whatever term there is.</param>
    public async Task StepDownAsync(string why, string? term = null)
    {
        var start = Interlocked.Exchange(ref _endStart, null)?.Invoke() ?? Task.CompletedTask;
        NodeLog.SteppingDown(_node.Logger, why);
        _node.Intend(i => i.Stop());
        var (began, how) = (_node.History.Now, "stopped");
        using var budget = new CancellationTokenSource(StopBudget, _node.Time);
        try
        {
            // A start that has not yet created its postmaster would otherwise do so after the stop.
            await Task.WhenAny(start).WaitAsync(budget.Token);
            await _node.Server.Process.StopAsync(ShutdownMode.Fast, budget.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            await KillAsync();
            how = "killed, because it did not stop in time";
        }

        _node.History.Add(_node.History.Describe("step-down", $"{why}; PostgreSQL of {_node.Self.Name} was {how}", began) with { OldPrimary = _node.Self.Name });
        try
        {
            if (term is null || _node.Lease.Term == term)
            {
                await _node.MarkDeposedAsync();
                await _node.Lease.ReleaseAsync(why, CancellationToken.None);
            }
        }
        catch (PgClusterException e)
        {
            _node.LogFailure(e);
        }

        _node.Wake();
    }

    /// <summary>Stops a server that serves no clients, so that a standby takes over.</summary>
    public Task StepAsideAsync(NodeSituation situation)
    {
        if (situation.IsBeingFenced)
        {
            // The operation pauses and resumes the poolers itself.
            return StepDownAsync($"an operator forces a failover: {situation.Server.Evidence}");
        }

        Pause.Begin(_node.Lease.Term!);
        return StepDownAsync(situation.Unfit!);
    }

    /// <summary>
    /// Publishes this node as the primary outside an operation. The decision must stand as it was read: a primary that is being replaced must not
    /// publish itself over its successor.
    /// </summary>
    public async Task PublishAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var entry = await _node.Store.GetAsync(StoreKeys.Operation, cancellationToken);
        var commit = await _node.Store.CommitAsync(
            [StoreCondition.Unchanged(StoreKeys.Operation, entry)],
            [
                new StoreOperation.Put(_node.Keys.Primary, _node.Address),
                _node.Report.Put(_node.Describe(status)),
            ],
            cancellationToken);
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
        await Pause.EndIfServingAsync(status, cancellationToken);
        var step = _synchronous.Look(status, recorded);
        StoreOperation[] operations = [.. step.Record is { } policy ? [new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson())] : Array.Empty<StoreOperation>(), .. Identify(_node.Cluster, status)];
        if (!await _node.Lease.SayAsync(said => Progress(said, status), operations, cancellationToken)
            || await _synchronous.EnforceAsync(step, cancellationToken))
        {
            _node.Wake();
        }
    }

    private LastLeader Progress(LastLeader said, PostgresStatus status) => said with
    {
        Timeline = status.Timeline,
        Lsn = status.Lsn,
        Flushed = status.FlushLsn,
        Replicated = CommitQuorum.Replicated(_node.Self.Name, status, [.. _node.Config.Nodes.Select(n => n.Name)])
            ?? (said.Timeline == status.Timeline ? said.Replicated : null),
        DurabilityGaps = status.DurabilityGaps is { Count: > 0 } gaps ? gaps : null,
    };

    private bool ReleasesLeadership(SynchronousPolicyRecord? policy) =>
        CrashRule.ReleasesLeadership(_node.Config, _node.Self, policy, _lastAsPrimary, _restarts.Select(restart => _node.Time.GetElapsedTime(restart)));

    /// <summary>True, and the leadership is released, when the stopped server lacks WAL. The lease keeps elections off while this is found out.</summary>
    /// <param name="storeWentBack">True when the reports in the store may be as old as the records.</param>
    private async Task<bool> FindLostWalAsync(NodeSituation situation, bool storeWentBack, CancellationToken cancellationToken)
    {
        // An agent that has not seen the server run cannot know what has happened to its disk.
        var objection = _lastAsPrimary is null || storeWentBack
            ? await _startCheck.CompareWithPeersAsync(situation.Server, situation.LastLeader, cancellationToken)
            : await _startCheck.CompareWithStoreAsync(situation.Server, situation.LastLeader, cancellationToken);
        if (objection is not null)
        {
            await KillAndReleaseAsync(objection, cancellationToken);
        }

        return objection is not null;
    }

    private async Task<string?> StartAsync(string? recovery, CancellationToken cancellationToken)
    {
        NodeLog.StartingServer(_node.Logger, NodeRole.Primary);
        var began = _node.History.Now;

        // Not disposed: a step-down may cancel it at any moment, and it holds no timer.
        var end = new CancellationTokenSource();
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, end.Token, _node.Lease.Token);
        try
        {
            var start = _node.Server.Process.StartAsync(linked.Token);
            _endStart = () =>
            {
                end.Cancel();
                return start;
            };
            await start;
            _node.Intend(i => i.Started());
            if (recovery is not null)
            {
                _node.History.Add(_node.History.Describe("recover", recovery, began) with { OldPrimary = _node.Self.Name, NewPrimary = _node.Self.Name });
            }

            await Pause.EndAsync(cancellationToken);
            return null;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException or IOException or UnauthorizedAccessException)
        {
            // An agent that ends leaves the server to its successor, and a step-down that is under way stops it.
            if (!cancellationToken.IsCancellationRequested && !end.IsCancellationRequested)
            {
                await StepDownAsync($"PostgreSQL did not come back in place: {e.Message}");
                await Pause.EndAsync(cancellationToken);
            }

            return e.Message;
        }
        finally
        {
            _node.Wake();
        }
    }

    private async Task KillAndReleaseAsync(string why, CancellationToken cancellationToken)
    {
        // Backends outlive their postmaster for a moment, and may commit in it.
        await KillAsync();
        await _node.MarkDeposedAsync();
        _node.LeaderlessSince = _node.Time.GetTimestamp();
        await _node.Lease.ReleaseAsync(why, cancellationToken);
    }

    /// <summary>A killed process that waits for a hung disk does not exit, but it never runs again either.</summary>
    private async Task KillAsync()
    {
        using var budget = new CancellationTokenSource(StopBudget, _node.Time);
        try
        {
            await _node.Server.Process.KillAsync(budget.Token);
        }
        catch (OperationCanceledException)
        {
            NodeLog.KillPending(_node.Logger);
        }
    }
}
