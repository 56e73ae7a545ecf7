using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Microsoft.Extensions.Logging;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Health;
using PgCluster.Engine.Pooling;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// The state that the parts of an agent share under the native manager: the leader lease, and facts that are kept between rounds.
/// </summary>
internal sealed class NodeContext : AgentContext
{
    private const string Restoring = "is being restored (recovery.signal), so the agent does not manage it until recovery ends";
    private const string Replaced = "has data from before the restore of the cluster, which the agent will replace";

    private readonly HealthWatch _consensus;
    private readonly ClusterMembership _membership;
    private readonly IDataDirectory _directory;
    private readonly WriteProbe _writes;
    private long _membersLogged;
    private string? _logged;
    private ServerIntent _intent = new();
    private NodeBackupState _backup = new();

    public NodeContext(
        NodeConfig self, ClusterMembership membership, IPostgresServer server, IDataDirectory directory, IClusterStore store,
        IClusterPeers peers,
        HealthWatch consensus, ISoftwareWatchdog guard, TimeProvider time, ILogger logger, string version, string machine)
        : base(self, membership.Config, server, store, time, logger, version, machine)
    {
        (_membership, _consensus, _directory, Peers) = (membership, consensus, directory, peers);
        _writes = new WriteProbe(directory, Config.Health.FailoverTimeout / 2, time) { OnRejected = Wake };
        Records = new RecordAge(store, Config.Leader.Ttl, Time);
        Jobs = new NodeJobs(this);
        Guard = new WatchdogStarter(guard, logger);
        Contacts = new PoolerConnections(store, peers, Config, time);
        History = new NodeHistory(self.Name, Config.Name, store, time);
        Silence = new LeaderSilence(time);
        Lease = new LeaderLease(self.Name, new LeaderTiming(Config.Leader.Ttl), store, guard, time, logger)
        {
            Enforced = CrashRule.AnotherMayBePromoted(Config, self)
        };
    }

    public IClusterPeers Peers { get; }

    /// <summary>The connections to the poolers' controllers.</summary>
    public PoolerConnections Contacts { get; }

    public WatchdogStarter Guard { get; }

    public LeaderLease Lease { get; }

    public NodeJobs Jobs { get; }

    /// <summary>The history entries for this agent's automatic actions.</summary>
    public NodeHistory History { get; }

    /// <summary>How long the leader has been silent.</summary>
    public LeaderSilence Silence { get; }

    /// <summary>Whether the leader's records in etcd are current.</summary>
    public RecordAge Records { get; }

    /// <summary>
    /// True if the server has written WAL after its data directory reverted to an older state. Only a base backup can repair it.
    /// </summary>
    public bool HasRewrittenWal { get; set; }

    /// <summary>True while the server's disk is full or read-only.</summary>
    public bool DiskRejectsWrites => _writes.IsRejected;

    public ServerIntent Intent => Volatile.Read(ref _intent);

    /// <summary>True if the server was already running when the agent started; null before the first probe.</summary>
    public bool? FoundRunning { get; set; }

    /// <summary>The cluster's identity, as last read; null if none is recorded.</summary>
    public ClusterIdentity? Cluster { get; set; }

    /// <summary>
    /// Why the agent does not manage its server until the cluster is initialized; null if it does, or before the first round.
    /// </summary>
    public string? WaitsFor { get; set; }

    /// <summary>True once <see cref="NodeRelease"/> has finished, until the cluster is initialized again.</summary>
    public bool IsReleased { get; set; }

    /// <summary>The latest report of another node while it was the leader; null if this agent has seen no other leader.</summary>
    public NodeReport? LastLeaderReport { get; set; }

    /// <summary>Why the last attempt to start or rejoin the server failed; null if none has failed since the server last ran.</summary>
    public string? LastFailure { get; set; }

    /// <summary>The state of the managed settings; null while the cluster has none.</summary>
    public SettingsStatus? Settings { get; set; }

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the agent has no repository.</exception>
    [AllowNull]
    public BackupPorts Backups
    {
        get => field ?? throw new PgClusterException(Reason.InvalidConfiguration, $"the agent of {Self.Name} has no backup repository")
        {
            Target = Self.Name, Remedy = "set backup.repository in the configuration of every node, and reload the agents",
        };
        init;
    }

    public NodeBackupState BackupState => Volatile.Read(ref _backup);

    /// <summary>The last restore of the cluster, as last read; null when there was none.</summary>
    public RestoreRecord? Restore { get; set; }

    /// <summary>The timestamp since which there has been no leader; 0 while there is one.</summary>
    public long LeaderlessSince { get; set; }

    /// <summary>See <see cref="CrashRule.ElectionGracePeriod"/>.</summary>
    public bool ElectionIsOverdue => LeaderlessSince != 0 && Time.GetElapsedTime(LeaderlessSince) > CrashRule.ElectionGracePeriod(Config);

    /// <summary>The timestamp since which this standby has not been streaming; 0 while it streams.</summary>
    public long StrandedSince { get; set; }

    /// <summary>The leader's term in which the agent last compared this server's WAL with the leader's.</summary>
    public string? InspectedTerm { get; set; }

    /// <summary>Applies one transition atomically, because a lost lease stops the server without acquiring the gate.</summary>
    public void Intend(Func<ServerIntent, ServerIntent> move) => ImmutableInterlocked.Update(ref _intent, move);

    public void UpdateBackupState(Func<NodeBackupState, NodeBackupState> change) => ImmutableInterlocked.Update(ref _backup, change);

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
            LastFailure = InOneLine(error.Message);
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

    public override void LogFailure(PgClusterException error) => NodeLog.RoundFailed(Logger, error.Reason, error.Message);

    public override void LogUnexpectedError(Exception error) => NodeLog.Defect(Logger, error);

    public override NodeReport Describe(PostgresStatus status) => base.Describe(Judge(status)) with
    {
        FoundRunning = FoundRunning == true,
        IsReleased = IsReleased ? true : null,
        MembersRevision = _membership.Revision,
        RecordsAreOutdated = Records.IsOutdated ? true : null,
        CannotLead = Guard.Obstacle ?? _writes.Fault,
        Job = Jobs.Current?.Info,
        Settings = Settings,
        Backup = Config.Backup.IsEnabled ? BackupState : null,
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

    /// <summary>
    /// Throws if the agent must not change the server: it belongs to another cluster, is being restored, or is not adopted yet.
    /// </summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.ForeignServer"/>, <see cref="Reason.NotInitialized"/>, <see cref="Reason.PlanStale"/>.
    /// </exception>
    public void ThrowIfUnmanaged(PostgresStatus? status)
    {
        if (Cluster is { } cluster && cluster.IsForeign(status?.SystemIdentifier))
        {
            throw new PgClusterException(Reason.ForeignServer, Foreign(cluster, status!)) { Target = Self.Name };
        }

        if (status is { Restoring: true })
        {
            throw new PgClusterException(Reason.PlanStale, $"{Self.Name} {Restoring}") { Target = Self.Name };
        }

        ThrowIfReplaced(Restore, status);
        if (WaitsFor is { } why)
        {
            throw new PgClusterException(
                Reason.NotInitialized, $"{Self.Name} is waiting for the cluster to be initialized: {why}") { Target = Self.Name };
        }
    }

    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/>: the server has data from before the restore.</exception>
    public void ThrowIfReplaced(RestoreRecord? restore, PostgresStatus? status)
    {
        if (status is not null && restore?.Replaces(status) == true)
        {
            throw new PgClusterException(Reason.PlanStale, $"{Self.Name} {Replaced}") { Target = Self.Name };
        }
    }

    /// <summary>The state that is passed on when the agent is reloaded or handed off.</summary>
    public NodeMemory Memory
    {
        get => new(Intent.Starting, Intent.StoppedByAgent, FoundRunning, Cluster, LeaderlessSince, StrandedSince);
        set => (_intent, FoundRunning, Cluster, LeaderlessSince, StrandedSince) =
            (Intent.Inherit(value), value.FoundRunning, value.Cluster, value.LeaderlessSince, value.StrandedSince);
    }

    /// <summary>A primary without the lease is about to be stopped, or to acquire it.</summary>
    private protected override bool IsManaging(PostgresStatus status) => Cluster?.IsForeign(status.SystemIdentifier) == false
        && (Lease.IsHeld || status is not { Role: NodeRole.Primary, State: NodeState.Running });

    /// <summary>Treats a primary whose disk rejects writes as unable to serve clients, even if it responds to queries.</summary>
    private protected override PostgresStatus Complete(PostgresStatus status)
    {
        _writes.Follow(status);
        return status is { Role: NodeRole.Primary, State: NodeState.Running or NodeState.Unknown, PostmasterPid: > 0 }
            && _writes.Fault is { } fault
            ? status with { State = NodeState.Unknown, RefusesAgent = false, Evidence = fault }
            : status;
    }

    private PostgresStatus Judge(PostgresStatus status) =>
        Restore?.Replaces(status) == true
            ? status with
            {
                Evidence = $"the server {Replaced}; {status.Evidence}{(LastFailure is null ? "" : $"; last error: {LastFailure}")}",
            }
        : Cluster is { } cluster && cluster.IsForeign(status.SystemIdentifier)
            ? status with { State = NodeState.Foreign, Evidence = $"{Foreign(cluster, status)}; {status.Evidence}" }
        : WaitsFor is { } why ? status with { Evidence = $"waiting for the cluster to be initialized: {why}; {status.Evidence}" }
        : status.Restoring ? status with { Evidence = $"the server {Restoring}; {status.Evidence}" }
        : status.State != NodeState.Running && LastFailure is { } failure
            ? status with { Evidence = $"{status.Evidence}; last error: {failure}" }
        : status;

    private string Foreign(ClusterIdentity cluster, PostgresStatus status) =>
        $"the data directory {Self.DataDirectory} on {Self.Name} belongs to another cluster: "
        + $"its system identifier is {status.SystemIdentifier}, but cluster {cluster.Name} has {cluster.SystemIdentifier}";

    /// <summary>The first line of a message. If that line only introduces a program's output, the last line is appended.</summary>
    public static string InOneLine(string message)
    {
        var lines = message.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return lines.Length > 1 && lines[0].EndsWith(':') ? $"{lines[0]} {lines[^1]}" : lines.FirstOrDefault("");
    }

    /// <summary>The observers' verdict on a node; null when there is none.</summary>
    public bool? IsHealthy(string node) => _consensus.Now().Of(node).State switch
    {
        HealthState.Healthy => true,
        HealthState.Unhealthy => false,
        _ => null,
    };

    /// <summary>True if too many observers failed to reach this node in their latest probes, and automatic failover is on.</summary>
    public bool IsCutOff()
    {
        var verdict = _consensus.Now().Of(Self.Name);
        var failed = verdict.Votes.Count(vote => vote.Fresh && !(vote.AgentAnswers && vote.PostgresAnswers));
        return Lease.Enforced && failed > 0 && verdict.Votes.Count - failed < verdict.Needed;
    }

    /// <summary>Whether another node's PostgreSQL responds to a direct connection within a tenth of the lease.</summary>
    public async Task<bool> PostgresAnswersAsync(string name, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(new LeaderTiming(Config.Leader.Ttl).CleanStopTimeout, Time, cancellationToken);
        try
        {
            var upstream = UpstreamOf(name);
            return await Peers.PostgresAnswersAsync(upstream.Host, upstream.Port, limit.Token).WaitAsync(limit.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>False only if a node's host has certainly not responded within the timeout.</summary>
    public async Task<bool> HostAnswersAsync(string name, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var began = Time.GetTimestamp();
        using var limit = new TimeLimit(timeout, Time, cancellationToken);
        try
        {
            return await Peers.HostAnswersAsync(name, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // If the timer was late, this process was stalled and may have missed the response.
            return Time.GetElapsedTime(began) > timeout * 1.5;
        }
    }

    /// <summary>A node's latest report; null if it has none, or the report's lease has expired.</summary>
    public async Task<NodeReport?> ReportOfAsync(string name, CancellationToken cancellationToken) =>
        await Store.GetAsync(StoreKeys.Nodes + name, cancellationToken) is { } entry ? NodeReport.FromJson(entry.Value) : null;

    /// <summary>Reads the reports of all nodes. Only a cluster with cascading standbys or clone_from needs them.</summary>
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
}
