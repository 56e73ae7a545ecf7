using System.Collections.Immutable;
using System.Globalization;
using Microsoft.Extensions.Logging;
using PgCluster.Engine.Access;
using PgCluster.Engine.Health;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Poolers;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>
/// The state that the parts of an agent share under the native manager: the leader lease, and facts that are kept between rounds.
/// Features see it only through the interfaces of <see cref="DutyParts"/>.
/// </summary>
internal sealed class NodeContext : AgentContext, IAgentBasics, IStoreView, ILocalServer, IServerControl, IOtherNodes, ILocalSite,
    IElectionWait
{
    private readonly HealthWatch _consensus;
    private readonly ClusterMembership _membership;
    private readonly IDataDirectory _directory;
    private readonly WriteProbe _writes;
    private readonly Episode _storeTrouble;
    private readonly ReplayForecast _replay = new();

    // The etcd revision of the members whose refused records were last logged.
    private long _membersLogged;
    private long _servedAt;
    private string? _logged;
    private ServerIntent _intent = new();

    public NodeContext(
        NodeConfig self, ClusterMembership membership, IPostgresServer server, IDataDirectory directory, IClusterStore store,
        IClusterPeers peers, LongWork work,
        HealthWatch consensus, ISoftwareWatchdog guard, TimeProvider time, ILogger logger, string version, string machine)
        : base(self, membership.Config, server, store, time, logger, version, machine)
    {
        _membership = membership;
        _consensus = consensus;
        _directory = directory;
        Peers = peers;
        _writes = new WriteProbe(directory, Config.Health.FailoverTimeout / 2, time) { OnRejected = Wake };
        Records = new RecordAge(store, Config.Leader.Ttl, Time);
        Notes = new LeadershipNotes(guard);
        Promises = new FailsafePromises(Config, Notes, time);
        FilePolicy = ClusterPolicy.Of(Config);
        Others = [.. Config.Nodes.Select(n => n.Name).Where(name => name != self.Name)];
        OwnSite = Config.AtSite(self.Site);
        SitePeers = [.. Others.Where(name => !Config.AreApart(name, self.Name))];
        _servedAt = time.GetTimestamp();
        Work = work;
        Rejoin = new(time);
        _storeTrouble = new(time);
        Guard = new WatchdogStarter(guard, logger);
        Contacts = new PoolerConnections(store, peers, Config, time);
        Silence = new LeaderSilence(time);
        Lease = new LeaderLease(self.Name, new LeaderTiming(Config.Leader.Ttl), store, guard, time, logger)
        {
            Enforced = CrashRule.AnotherMayBePromoted(Config, self)
        };
    }

    public IClusterPeers Peers { get; }

    /// <summary>The connections to the poolers' controllers.</summary>
    public PoolerConnections Contacts { get; }

    /// <summary>Starts the software watchdog.</summary>
    public WatchdogStarter Guard { get; }

    public LeaderLease Lease { get; }

    /// <summary>The facts about the leadership that the watchdog keeps for the next agent process.</summary>
    public LeadershipNotes Notes { get; }

    /// <summary>This agent's promises not to replace a leader that cannot write to etcd (leader.failsafe).</summary>
    public FailsafePromises Promises { get; }

    /// <summary>The names of the other nodes.</summary>
    public IReadOnlyList<string> Others { get; }

    /// <summary>The names of the other nodes at this node's site.</summary>
    public IReadOnlyList<string> SitePeers { get; }

    /// <summary>The configuration in force, reduced to this node's site.</summary>
    public ClusterConfig OwnSite { get; private set; }

    /// <summary>True if the last round found the other site active.</summary>
    public bool IsRemote => Config.AreApart(Self.Name, State?.LastLeader?.Node);

    /// <summary>True if this node prefers another standby to the leader as its upstream.</summary>
    public bool Cascades => Config.UpstreamsOf(Self, State?.LastLeader?.Node).Count > 0;

    /// <summary>The <see cref="ClusterPolicy"/> of this agent's file.</summary>
    public IReadOnlyDictionary<string, string> FilePolicy { get; }

    /// <summary>See <see cref="ClusterState.Policy"/>; as last read.</summary>
    public IReadOnlyDictionary<string, string>? Policy { get; private set; }

    /// <summary>The time since a probe last found that the server may be serving clients, or has recovery.signal.</summary>
    public TimeSpan Downtime => Time.GetElapsedTime(_servedAt);

    public LongWork Work { get; }

    public NodeJobs Jobs => Work.Jobs;

    /// <summary>True once this agent is about to be replaced, in the same process, by one with the new members.</summary>
    public bool MembersHaveChanged => _membership.Changed.IsCompleted;

    /// <summary>The history entries for this agent's automatic actions.</summary>
    public NodeHistory History => Work.History;

    /// <summary>How long the leader has been silent.</summary>
    public LeaderSilence Silence { get; }

    /// <summary>Whether the leader's records in etcd are current.</summary>
    public RecordAge Records { get; }

    public RejoinState Rejoin { get; }

    public RoundInterruption Interruption { get; } = new();

    /// <summary>True while the server's disk is full or read-only.</summary>
    public bool DiskRejectsWrites => _writes.IsRejected;

    public ServerIntent Intent => Volatile.Read(ref _intent);

    /// <summary>True if the server was already running when the agent started; null before the first probe.</summary>
    public bool? FoundRunning { get; private set; }

    /// <summary>The cluster's identity, as last read; null if none is recorded.</summary>
    public ClusterRecord? Cluster => Lineage.Cluster;

    /// <summary>
    /// Tells whose data is current, as of the last round. Its cluster identity is the one that this agent remembers if etcd has reverted.
    /// </summary>
    public Lineage Lineage { get; private set; } = new(null, false);

    public ServerStanding Standing => new(Self, Lineage, WaitsFor);

    /// <summary>
    /// Why the agent does not manage its server until the cluster is initialized; null if it does, or before the first round.
    /// </summary>
    public string? WaitsFor { get; private set; }

    /// <summary>True once <see cref="NodeRelease"/> has finished, until the cluster is initialized again.</summary>
    public bool IsReleased { get; private set; }

    /// <summary>The latest report of another node while it was the leader; null if this agent has seen no other leader.</summary>
    public NodeReport? LastLeaderReport { get; private set; }

    /// <summary>The failover time in effect while this node is the leader.</summary>
    public FailoverTime? FailoverTime { get; set; }

    internal override ServingWatch Serving => Work.Serving;

    /// <summary>The etcd state that the last round read; null before the first round.</summary>
    public ClusterState? State { get; private set; }

    /// <summary>The timestamp at which the read of <see cref="State"/> began.</summary>
    public long StateReadAt { get; private set; }

    public bool IsClusterSuspended => State?.IsSuspended == true;

    public NodeDuty[] Duties { get; set; } = [];

    /// <summary>The timestamp since which there has been no leader; 0 while there is one.</summary>
    public long LeaderlessSince { get; private set; }

    /// <summary>See <see cref="CrashRule.ElectionGracePeriod"/>.</summary>
    public bool ElectionIsOverdue => LeaderlessSince != 0 && Time.GetElapsedTime(LeaderlessSince) > CrashRule.ElectionGracePeriod(Config);

    /// <summary>Takes the cluster's identity and policy from a round's read of etcd.</summary>
    public void Observe(ClusterState state, long readAt, string? waitsFor)
    {
        StateReadAt = readAt;
        var identity = state.IsReleased ? null : ClusterRecord.InForce(Cluster, state.Cluster);

        // The cluster has a new system identifier, because its data was replaced. What the agent remembers no longer applies.
        if (Cluster?.IsForeign(identity?.SystemIdentifier) == true)
        {
            LastLeaderReport = null;
            Rejoin.Reset();
            Promises.ForgetLeaderPosition();
        }

        Lineage = Lineage.Of(state, Records.IsOutdated) with { Cluster = identity };
        State = state;
        WaitsFor = waitsFor;
        IsReleased = IsReleased && state.IsReleased;
        ApplyPolicy(state.Policy);
    }

    /// <summary>Starts the next round immediately, and ends the current one early. Use it only while clients wait.</summary>
    public void WakeForFailover()
    {
        Interruption.Request();
        Wake();
    }

    public bool AnyDutyNeeds(DutyNeed need) => Duties.Any(duty => duty.Needs(need));

    public async Task TellDutiesAsync(DutyEvent moment, CancellationToken cancellationToken)
    {
        foreach (var duty in Duties)
        {
            await duty.OnAsync(moment, cancellationToken);
        }
    }

    public void RestartElectionWait() => LeaderlessSince = 0;

    /// <param name="report">The leader's report, if another node is the leader.</param>
    public void ObserveLeader(LeaderRecord? leader, NodeReport? report)
    {
        LastLeaderReport = report ?? LastLeaderReport;
        if (leader is not null)
        {
            LeaderlessSince = 0;
        }
        else if (LeaderlessSince == 0)
        {
            LeaderlessSince = Time.GetTimestamp();
        }
    }

    /// <summary>Takes a round's probe.</summary>
    public void ObserveServer(PostgresStatus status, bool hasJob)
    {
        FoundRunning ??= status.PostmasterPid != 0;
        Rejoin.Observe(status, hasJob, LastLeaderReport?.Postgres);
    }

    public void NoteLeaseReleased() => LeaderlessSince = Time.GetTimestamp();

    public void NoteClusterReleased() => IsReleased = true;

    public void ApplyPolicy(IReadOnlyDictionary<string, string>? policy)
    {
        Policy = policy;
        Config = ClusterPolicy.Apply(policy, _membership.Config);
        OwnSite = Config.AtSite(Self.Site);
    }

    public Task<ClusterState> ReadStateAsync(CancellationToken cancellationToken) => ReadStateAsync([], cancellationToken);

    /// <summary>Reads etcd. If it has reverted, the policy and the identity are those that the agent remembers.</summary>
    public async Task<ClusterState> ReadStateAsync(IReadOnlyList<string> moreKeys, CancellationToken cancellationToken)
    {
        // The known identity is taken before the read. If another task stored a newer identity during the read, comparing the result with
        // that one would make etcd seem to have reverted.
        var known = Cluster;
        var state = (await Records.ReadAsync(() => ClusterState.ReadAsync(Store, Config, moreKeys, cancellationToken))).WithIdentity(known);
        return Records.IsOutdated ? state.WithPolicy(Policy) : state;
    }

    public async Task<(PostgresStatus Server, ClusterState State)> ProbeAndReadAsync(CancellationToken cancellationToken)
    {
        var probe = Server.ProbeAsync(cancellationToken);
        var read = ReadStateAsync(cancellationToken);
        await Task.WhenAll(probe, read);
        return (await probe, await read);
    }

    /// <summary>Applies one transition atomically, because a lost lease stops the server without acquiring the gate.</summary>
    public void Intend(Func<ServerIntent, ServerIntent> move) => ImmutableInterlocked.Update(ref _intent, move);

    /// <summary>
    /// Prevents other programs from starting the stopped server as a primary. An error is only logged, because a broken disk must not
    /// prevent a failover.
    /// </summary>
    public async Task MarkDeposedAsync()
    {
        string? error;
        try
        {
            error = await _directory.TryMarkDeposedAsync().WaitAsync(new LeaderTiming(Config.Leader.Ttl).CleanStopTimeout, Time);
        }
        catch (TimeoutException)
        {
            error = "the write timed out";
        }

        if (error is not null)
        {
            NodeLog.NotMarkedDeposed(Logger, Self.DataDirectory, error);
        }
    }

    /// <summary>Repoints a running standby. One that ignores the reload is restarted; if that fails, a later round starts it.</summary>
    public async Task RepointAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        try
        {
            await Server.Replication.FollowAsync(upstream, cancellationToken);
        }
        catch (PgClusterException)
        {
            var isDown = (await Server.ProbeAsync(cancellationToken)).PostmasterPid == 0;
            Intend(i => isDown ? i.Stop() : i);
            throw;
        }
    }

    /// <summary>Logs an error. An error of this node's server also stays in the node's report until the server runs.</summary>
    public void Failed(PgClusterException error)
    {
        LogFailure(error);
        if (error.Reason == Reason.PostgresUnavailable && error.Target == Self.Name)
        {
            Rejoin.Fail(ErrorText.InOneLine(error.Message), error.Remedy);
        }
    }

    /// <summary>Logs a message, unless it is the same as in the previous call.</summary>
    public void LogOnce(Action<ILogger, string> log, string what)
    {
        if (Interlocked.Exchange(ref _logged, what) != what)
        {
            log(Logger, what);
        }
    }

    public override void LogFailure(PgClusterException error)
    {
        if (error.Reason is not (Reason.StoreUnavailable or Reason.NoQuorum) || _storeTrouble.IsNews())
        {
            NodeLog.RoundFailed(Logger, error.Reason, error.Message);
        }
    }

    public override void LogUnexpectedError(Exception error) => NodeLog.Defect(Logger, error);

    public override NodeReport Describe(PostgresStatus status) =>
        Duties.Aggregate(DescribeCore(status), (report, duty) => duty.AddTo(report));

    private NodeReport DescribeCore(PostgresStatus status) => base.Describe(Standing.Describe(status, Rejoin.LastFailure)) with
    {
        FoundRunning = FoundRunning == true,
        IsReleased = IsReleased ? true : null,
        MembersRevision = _membership.Revision,
        RecordsAreOutdated = Records.IsOutdated ? true : null,
        CannotLead = Guard.Obstacle ?? _writes.Fault ?? status.SessionFault,
        ServingFaults = Serving.Faults,
        LastFailure = Rejoin.LastFailure,
        FailureRemedy = Standing.Reservation?.Remedy ?? Rejoin.Remedy,
        ReplaySeconds = _replay.SecondsLeft(status),
        IsPromised = Promises.MayBePromised ? true : null,
        LeaderPosition = Promises.LeaderPosition,
        FilePolicy = FilePolicy,
        FailoverTime = Lease is { IsHeld: true, Enforced: true } ? FailoverTime : null,
        Job = Jobs.Current?.Info,
    };

    /// <summary>True if the cluster still has the members that this agent started with.</summary>
    public bool IsCurrent(Members members)
    {
        if (Interlocked.Exchange(ref _membersLogged, members.Revision) != members.Revision)
        {
            foreach (var (name, why) in _membership.Refused(members))
            {
                NodeLog.MemberRefused(Logger, name, why);
            }
        }

        return _membership.IsCurrent(members);
    }

    /// <summary>The state that is passed on when the agent is reloaded or handed off.</summary>
    public NodeMemory Memory
    {
        get
        {
            NodeMemory memory = new(Intent.Starting, Intent.StoppedByAgent, FoundRunning, Cluster, LeaderlessSince, Rejoin.StrandedSince)
            {
                Policy = Policy,
            };
            return Work.AddTo(Promises.AddTo(Records.AddTo(memory)));
        }
    }

    /// <summary>Restores the state of the previous supervisor or agent process. The memory is null after an ordinary start.</summary>
    public void ContinueFrom(NodeMemory? memory)
    {
        Notes.Load(isRestart: memory is null);
        Promises.ContinueFrom(memory);
        if (memory is not null)
        {
            _intent = Intent.Inherit(memory);
            FoundRunning = memory.FoundRunning;
            Lineage = Lineage with { Cluster = memory.Cluster };
            LeaderlessSince = memory.LeaderlessSince;
            Rejoin.ContinueFrom(memory);
            Records.ContinueFrom(memory);
            Work.ContinueFrom(memory);
            ApplyPolicy(memory.Policy);
        }
    }

    /// <summary>
    /// True for a server of this cluster, except for a running primary without the leader lease. That one is about to be stopped or to
    /// acquire the lease, so its role must not be announced yet.
    /// </summary>
    private protected override bool IsManaging(PostgresStatus status) => Cluster?.IsForeign(status.SystemIdentifier) == false
        && (Lease.IsHeld || status is not { Role: NodeRole.Primary, State: NodeState.Running });

    /// <summary>Treats a primary that cannot write or start sessions as unable to serve clients, even if it responds.</summary>
    private protected override PostgresStatus Complete(PostgresStatus status)
    {
        _writes.Follow(status);
        _replay.Observe(status, Time.GetElapsedTime(0));
        if (status is { Role: NodeRole.Primary, State: NodeState.Running or NodeState.Unknown, PostmasterPid: > 0 }
            && (_writes.Fault ?? status.SessionFault) is { } fault)
        {
            status = status with { State = NodeState.Unknown, RefusesAgent = false, Evidence = fault };
        }

        if (status is { State: NodeState.Running or NodeState.NotStreaming } or { RefusesAgent: true } or { Restoring: true })
        {
            _servedAt = Time.GetTimestamp();
        }

        return status;
    }

    /// <summary>The observers' verdict on a node; null when there is none.</summary>
    public bool? IsHealthy(string node) => _consensus.Now().IsHealthy(node);

    /// <inheritdoc cref="ConsensusView.IsHealthySuccessor"/>
    public bool? IsHealthySuccessor(string node) => _consensus.Now().IsHealthySuccessor(node, State?.LastLeader?.Node);

    /// <inheritdoc cref="ConsensusView.DoesOtherSitePrefer"/>
    public bool DoesOtherSitePrefer(string standby) => _consensus.Now().DoesOtherSitePrefer(standby, Self.Name);

    /// <summary>True if too many observers failed to reach this node in their latest probes, and automatic failover is on.</summary>
    public bool IsCutOff() => Lease.Enforced && IsMissedByObservers(Self.Name);

    /// <summary>True if so many observers failed to reach a node in their latest probes that its verdict will become unhealthy.</summary>
    public bool IsMissedByObservers(string node)
    {
        var verdict = _consensus.Now().Of(node);

        // A healthy verdict needs verdict.Needed votes. Every observer without a fresh failed probe is counted as a possible one.
        var failed = verdict.Votes.Count(vote => vote.Fresh && !(vote.AgentAnswers && vote.PostgresAnswers));
        return failed > 0 && verdict.Votes.Count - failed < verdict.Needed;
    }

    /// <summary>A node's latest report; null if it has none, or the report's lease has expired.</summary>
    public async Task<NodeReport?> ReportOfAsync(string name, CancellationToken cancellationToken) =>
        await Store.GetAsync(StoreKeys.Nodes + name, cancellationToken) is { } entry ? NodeReport.FromJson(entry.Value) : null;

    /// <summary>Reads the reports of all nodes. Only a cluster with cascading standbys, clone_from or sites needs them.</summary>
    public async Task<CascadeRule> ReadCascadeAsync(string leader, CancellationToken cancellationToken) =>
        new(Config, leader, await Store.GetReportsAsync(cancellationToken));

    /// <summary>The replication address of a configured node.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public UpstreamAddress UpstreamOf(string name)
    {
        var node = Config.Nodes.FirstOrDefault(n => n.Name == name)
            ?? throw new PgClusterException(
                Reason.NodeNotFound, $"the leader {name} is not in the configuration of this node") { Target = name };
        return new UpstreamAddress(node.Name, node.Host, node.Port);
    }

    /// <summary>The leader's replication address, with the slot that the leader keeps for this node.</summary>
    public UpstreamAddress LeaderOf(NodeSituation situation) => UpstreamOf(situation.Leader!.Node) with
    {
        Slot = SlotRule.ToStreamThrough(Config, Self.Name, situation.Server, situation.LeaderSlots),
    };

    /// <summary>The address as host:port, in the form in which a standby's status reports its upstream.</summary>
    public static string TextOf(UpstreamAddress upstream) =>
        string.Create(CultureInfo.InvariantCulture, $"{upstream.Host}:{upstream.Port}");

    RunningJob? ILocalServer.Job => Jobs.Current;

    string? ILocalServer.LastFailure => Rejoin.LastFailure;

    Task<ServingSurvey> ILocalServer.TryServingAsync(TrialScope scope, CancellationToken cancellationToken) =>
        Serving.TryAsync(this, scope, cancellationToken);

    Task IServerControl.ShutDownAsync(TimeSpan timeout) => FastShutdown.OrImmediateAsync(this, timeout);

    Task<PostgresStatus?> IOtherNodes.FindServerAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        PeerProbes.FindServerAsync(this, name, timeout, cancellationToken);

    Task<bool> IOtherNodes.PostgresAnswersAsync(string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        PeerProbes.PostgresAnswersAsync(this, name, timeout, cancellationToken);

    Task<bool> IOtherNodes.RunsAsPrimaryAsync(string name, CancellationToken cancellationToken) =>
        PeerProbes.RunsAsPrimaryAsync(this, name, cancellationToken);
}
