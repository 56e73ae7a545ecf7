using System.Collections.Immutable;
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
/// What the parts of an agent share where the agents manage the cluster: the leader lease, and what is remembered from round to round.
/// </summary>
internal sealed class NodeContext : AgentContext
{
    private const string Restoring = "is being restored (recovery.signal), so the agent does not manage it until recovery ends";

    private readonly HealthWatch _consensus;
    private readonly ClusterMembership _membership;
    private readonly IDataDirectory _directory;
    private readonly WriteProbe _writes;
    private long _membersLogged;
    private string? _logged;
    private ServerIntent _intent = new();

    public NodeContext(
        NodeConfig self, ClusterMembership membership, IPostgresServer server, IDataDirectory directory, IClusterStore store,
        IClusterPeers peers,
        HealthWatch consensus, ILeaderGuard guard, TimeProvider time, ILogger logger, string version, string machine)
        : base(self, membership.Config, server, store, time, logger, version, machine)
    {
        (_membership, _consensus, _directory, Peers) = (membership, consensus, directory, peers);
        _writes = new WriteProbe(directory, Config.Health.FailoverTimeout / 2, time);
        Records = new RecordAge(store);
        Jobs = new NodeJobs(this);
        Guard = new NodeGuard(guard, logger);
        Contacts = new PoolerConnections(store, peers, Config, time);
        History = new NodeHistory(self.Name, Config.Name, store, time);
        Silence = new LeaderSilence(time);
        Lease = new LeaderLease(self.Name, new LeaderTiming(Config.Leader.Ttl), store, guard, time, logger)
        {
            Enforced = CrashRule.AnotherMayTakeOver(Config, self)
        };
    }

    public IClusterPeers Peers { get; }

    /// <summary>The keepers of the poolers.</summary>
    public PoolerConnections Contacts { get; }

    public NodeGuard Guard { get; }

    public LeaderLease Lease { get; }

    public NodeJobs Jobs { get; }

    /// <summary>What this agent has decided by itself.</summary>
    public NodeHistory History { get; }

    /// <summary>How long the leader has been silent.</summary>
    public LeaderSilence Silence { get; }

    /// <summary>Whether the leader's records in the store are current.</summary>
    public RecordAge Records { get; }

    /// <summary>True when the server has written WAL although it had gone back in time: only a base backup can repair it.</summary>
    public bool HasRewrittenWal { get; set; }

    public ServerIntent Intent => Volatile.Read(ref _intent);

    /// <summary>True when the server ran already when the agent came; null before the first look.</summary>
    public bool? FoundRunning { get; set; }

    /// <summary>Which database system the cluster is, as last read; null when nobody has said so.</summary>
    public ClusterIdentity? Cluster { get; set; }

    /// <summary>
    /// Why the agent leaves its server alone until the cluster is initialised; null when it does not, or has not looked yet.
    /// </summary>
    public string? WaitsFor { get; set; }

    /// <summary>What another node's agent said last while it led; null when this agent has seen no other leader.</summary>
    public NodeReport? LastSaidByLeader { get; set; }

    /// <summary>Why the server did not come up or back when the agent tried last; null when it has not failed since it ran.</summary>
    public string? LastFailure { get; set; }

    /// <summary>Timestamp since when nobody leads; 0 while somebody does.</summary>
    public long LeaderlessSince { get; set; }

    /// <summary>See <see cref="CrashRule.ChanceForOthers"/>.</summary>
    public bool OthersHadTheirChance => LeaderlessSince != 0 && Time.GetElapsedTime(LeaderlessSince) > CrashRule.ChanceForOthers(Config);

    /// <summary>Timestamp since when this standby streams from nobody; 0 while it streams.</summary>
    public long StrandedSince { get; set; }

    /// <summary>Makes one move, atomically: a lost lease stops the server without waiting for the gate.</summary>
    public void Intend(Func<ServerIntent, ServerIntent> move) => ImmutableInterlocked.Update(ref _intent, move);

    /// <summary>Keeps other programs from starting the stopped server as a primary. A broken disk must not prevent a failover.</summary>
    public async Task MarkDeposedAsync()
    {
        string? error;
        try
        {
            error = await _directory.TryMarkDeposedAsync().WaitAsync(new LeaderTiming(Config.Leader.Ttl).StopBudget, Time);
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

    /// <summary>Logs an error. One of the node's own server stays part of its state until the server runs.</summary>
    public void Failed(PgClusterException error)
    {
        LogFailure(error);
        if (error.Reason == Reason.PostgresUnavailable && error.Target == Self.Name)
        {
            LastFailure = InOneLine(error.Message);
        }
    }

    /// <summary>Logs a message unless it was the last one that was logged this way.</summary>
    public void LogOnce(Action<ILogger, string> log, string what)
    {
        if (Interlocked.Exchange(ref _logged, what) != what)
        {
            log(Logger, what);
        }
    }

    public override void LogFailure(PgClusterException error) => NodeLog.RoundFailed(Logger, error.Reason, error.Message);

    public override void LogDefect(Exception error) => NodeLog.Defect(Logger, error);

    public override NodeReport Describe(PostgresStatus status) => base.Describe(Judge(status)) with
    {
        FoundRunning = FoundRunning == true,
        MembersRevision = _membership.Revision,
        RecordsAreOutdated = Records.IsOutdated ? true : null,
        CannotLead = Guard.Obstacle ?? _writes.Fault,
        Job = Jobs.Current?.Info,
    };

    /// <summary>True while the nodes that this agent began with are the cluster's.</summary>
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

    /// <summary>Refuses to do anything to a server that is not this cluster's to command.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.ForeignServer"/>, <see cref="Reason.NotInitialized"/>, <see cref="Reason.PlanStale"/>.
    /// </exception>
    public void RefuseUnlessOurs(PostgresStatus? status)
    {
        if (Cluster is { } cluster && cluster.IsForeign(status?.SystemIdentifier))
        {
            throw new PgClusterException(Reason.ForeignServer, Foreign(cluster, status!)) { Target = Self.Name };
        }

        if (status is { Restoring: true })
        {
            throw new PgClusterException(Reason.PlanStale, $"{Self.Name} {Restoring}") { Target = Self.Name };
        }

        if (WaitsFor is { } why)
        {
            throw new PgClusterException(
                Reason.NotInitialized, $"{Self.Name} is waiting for the cluster to be initialized: {why}") { Target = Self.Name };
        }
    }

    /// <summary>What the agent remembers beyond the configuration it works by.</summary>
    public NodeMemory Memory
    {
        get => new(Intent.Starting, Intent.StoppedByAgent, FoundRunning, Cluster, LeaderlessSince, StrandedSince);
        set => (_intent, FoundRunning, Cluster, LeaderlessSince, StrandedSince) =
            (Intent.Inherit(value), value.FoundRunning, value.Cluster, value.LeaderlessSince, value.StrandedSince);
    }

    /// <summary>A primary whose disk takes no write serves no client, whatever it answers.</summary>
    private protected override PostgresStatus Complete(PostgresStatus status)
    {
        _writes.Follow(status);
        return status is { Role: NodeRole.Primary, State: NodeState.Running or NodeState.Unknown, PostmasterPid: > 0 }
            && _writes.Fault is { } fault
            ? status with { State = NodeState.Unknown, RefusesAgent = false, Evidence = fault }
            : status;
    }

    private PostgresStatus Judge(PostgresStatus status) =>
        Cluster is { } cluster && cluster.IsForeign(status.SystemIdentifier)
            ? status with { State = NodeState.Foreign, Evidence = $"{Foreign(cluster, status)}; {status.Evidence}" }
        : WaitsFor is { } why ? status with { Evidence = $"waiting for the cluster to be initialized: {why}; {status.Evidence}" }
        : status.Restoring ? status with { Evidence = $"the server {Restoring}; {status.Evidence}" }
        : status.State != NodeState.Running && LastFailure is { } failure
            ? status with { Evidence = $"{status.Evidence}; last error: {failure}" }
        : status;

    private string Foreign(ClusterIdentity cluster, PostgresStatus status) =>
        $"the data directory {Self.DataDirectory} on {Self.Name} belongs to another cluster: "
        + $"its system identifier is {status.SystemIdentifier}, but cluster {cluster.Name} has {cluster.SystemIdentifier}";

    /// <summary>What a long message begins with; where that only announces what a program said, with its last line.</summary>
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

    /// <summary>True when the latest probes of too many observers did not reach this node, and another node may replace it.</summary>
    public bool IsCutOff()
    {
        var verdict = _consensus.Now().Of(Self.Name);
        var failed = verdict.Votes.Count(vote => vote.Fresh && !(vote.AgentAnswers && vote.PostgresAnswers));
        return Lease.Enforced && failed > 0 && verdict.Votes.Count - failed < verdict.Needed;
    }

    /// <summary>Whether the PostgreSQL of another node answers, asked directly, in a tenth of a lease.</summary>
    public async Task<bool> PostgresAnswersAsync(string name, CancellationToken cancellationToken)
    {
        using var budget = new TimeLimit(new LeaderTiming(Config.Leader.Ttl).StopBudget, Time, cancellationToken);
        try
        {
            var upstream = UpstreamOf(name);
            return await Peers.PostgresAnswersAsync(upstream.Host, upstream.Port, budget.Token).WaitAsync(budget.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>What a node's agent said last; null when it has not, or its lease is over.</summary>
    public async Task<NodeReport?> ReportOfAsync(string name, CancellationToken cancellationToken) =>
        await Store.GetAsync(StoreKeys.Nodes + name, cancellationToken) is { } entry ? NodeReport.FromJson(entry.Value) : null;

    /// <summary>Where a node of the configuration is streamed from.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public UpstreamAddress UpstreamOf(string name)
    {
        var node = Config.Nodes.FirstOrDefault(n => n.Name == name)
            ?? throw new PgClusterException(
                Reason.NodeNotFound, $"the leader {name} is not in the configuration of this node") { Target = name };
        return new UpstreamAddress(node.Name, node.Host, node.Port);
    }

    /// <summary>Where the leader of a look is streamed from, through the slot that it keeps for this node.</summary>
    public UpstreamAddress LeaderOf(NodeSituation situation) => UpstreamOf(situation.Leader!.Node) with
    {
        Slot = SlotRule.ToStreamThrough(Config, Self.Name, situation.Server, situation.LeaderSlots),
    };

    /// <summary>host:port of a node, as a standby's status says where it streams from.</summary>
    public static string TextOf(UpstreamAddress upstream) =>
        string.Create(CultureInfo.InvariantCulture, $"{upstream.Host}:{upstream.Port}");
}
