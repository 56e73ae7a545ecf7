using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Adapters;
using PgCluster.Engine.Features.Membership;
using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Engine.Health;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

/// <summary>
/// An open cluster, through which all cmdlets and commands work. It is thread-safe. Errors are <see cref="PgClusterException"/>.
/// </summary>
internal sealed partial class ClusterConnection : IAsyncDisposable
{
    /// <summary>FindReadNodeAsync avoids a node that has failed this many probes within <see cref="ErrorWindow"/>.</summary>
    private const int ErrorThreshold = 3;

    private static readonly TimeSpan ErrorWindow = TimeSpan.FromMinutes(1);

    // The configuration as it was loaded. A snapshot's Config also has the members and the policy from etcd.
    private readonly ClusterConfig _file;
    private readonly IClusterStore _store;
    private readonly MemberSnapshots _snapshots;
    private readonly CircuitBreaker _errors;
    private readonly TimeProvider _time;

    private ClusterConnection(LoadedConfig loaded, TimeProvider time, ILoggerFactory logs)
    {
        _file = loaded.Config;
        ConfigFile = loaded.File is { } file ? Path.GetFullPath(file) : null;
        _time = time;
        _store = ClusterManagers.OpenStore(_file, time, logs);
        _snapshots = new MemberSnapshots(_file, _store, time);
        _errors = new CircuitBreaker(ErrorWindow, ErrorThreshold, time);
    }

    public string Name => _file.Name;

    public ActivityClient Activity => new(this, _snapshots);

    public BackupClient Backups => new(this, _snapshots);

    public DaemonClient Daemons => new(_snapshots);

    public PoolerClient Poolers => new(_file, _snapshots, _time);

    public ScheduleClient Schedule => new(this, _snapshots, _store);

    public SettingsClient Settings => new(this, _snapshots, _store);

    public ClusterManager Manager => _file.Manager;

    /// <summary>False when the nodes are read from the manager instead of the configuration.</summary>
    public bool HasAgents => Manager.Has(ManagerCapability.Agents);

    /// <summary>The file it was opened from; null when none.</summary>
    public string? ConfigFile { get; }

    /// <summary>The addresses of the cluster's state, which distinguish clusters that have the same name.</summary>
    public IReadOnlyList<string> StateAddresses =>
        HasAgents ? [.. _file.Etcd.Endpoints.Select(endpoint => endpoint.TrimEnd('/') + _file.Etcd.Namespace)] : [.. _file.Patroni.Urls];

    /// <summary>How long a pause of a pooler lasts at most, unless its holder says otherwise.</summary>
    public TimeSpan PauseExpiry => _file.Failover.PauseExpiry;

    /// <summary>True if the configuration gives the servers a certificate.</summary>
    public bool ServersHaveTls => Engine.Access.NewServerAccess.HasTls(_file);

    /// <summary>The last known node names, for completion. Sends no request.</summary>
    public IReadOnlyList<string> NodeNames => _snapshots.Last.Config.Nodes.Select(n => n.Name).ToArray();

    /// <summary>Names of the poolers of the configuration, for completion.</summary>
    public IReadOnlyList<string> PoolerNames => [.. _snapshots.Last.Config.Poolers.Select(p => p.Name)];

    /// <summary>The URI for test writers: that of the first pooler of an application host, or else of the first pooler.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PoolerNotFound"/>: the configuration has no pooler. Also see <see cref="WriterLogin.UriOf"/>.
    /// </exception>
    public async Task<string> GetClientUriAsync(CancellationToken cancellationToken)
    {
        // A removed node's pooler may still be in the configuration file.
        await _snapshots.NowAsync(cancellationToken);
        var pooler = _snapshots.Last.Config.Poolers.OrderBy(p => p.Node.Length > 0).FirstOrDefault()
            ?? throw new PgClusterException(Reason.PoolerNotFound, "the configuration has no [[poolers]] entry to connect through");
        var followsServer = HasAgents ? await FollowsServerAsync(pooler, cancellationToken) : false;
        return WriterLogin.UriOf(_file.Postgres, pooler, [.. SecretFile.ReadLinesOrNone(_file.Postgres.PasswordFile)], followsServer);
    }

    /// <summary>Opens a cluster without connecting. Connection errors appear in later calls.</summary>
    /// <param name="configFile">Path of its configuration file; null to use environment and defaults only.</param>
    /// <param name="overrides">Options that outrank environment and file, by path, for example failover.pause_timeout.</param>
    /// <param name="time">The clock; null for the system's.</param>
    /// <param name="log">Where to log to; null for nowhere.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public static ClusterConnection Open(
        string? configFile, IReadOnlyDictionary<string, string>? overrides = null, TimeProvider? time = null, ClientLog? log = null) =>
        new(
            ClusterConfiguration.Load(configFile, overrides), time ?? TimeProvider.System,
            log is null ? NullLoggerFactory.Instance : new ClientLoggerFactory(log));

    /// <summary>etcd, the nodes and the poolers, as this machine reaches them.</summary>
    public async Task<ClusterView> ObserveAsync(CancellationToken cancellationToken) =>
        await (await _snapshots.NowAsync(cancellationToken)).Observer.ObserveAsync(cancellationToken);

    public async Task<ClusterSummary> GetClusterAsync(CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        var view = await snapshot.Observer.ObserveAsync(cancellationToken);
        await _snapshots.ThrowIfLockedOutAsync(view.Store.HasQuorum || view.Nodes.Any(node => node.Answers), cancellationToken);
        var suspension = view.Store.HasQuorum ? await Suspension.ReadAsync(_store, cancellationToken) : null;

        // Without a known leader, the view has no remote site. The site without etcd's quorum, that of ReserveNodes, then counts as remote.
        var remoteSite = view.RemoteSite ?? (snapshot.Config.ReserveNodes is [var reserve, ..] ? reserve.Site : null);
        return new ClusterSummary
        {
            Name = snapshot.Config.Name,
            Manager = snapshot.Config.Manager.ToString().ToLowerInvariant(),
            Primary = view.Primary?.Name,
            PrimaryAddress = view.PublishedPrimary?.Value,
            Timeline = view.Primary?.Node.Timeline ?? 0,
            Nodes = view.Nodes.Count,
            NodesRunning = view.Nodes.Count(n => n.Node.State == NodeState.Running),
            SynchronousMode = snapshot.Config.Synchronous.Mode,
            SynchronousStandbys = [.. view.Nodes.Where(n => n.Node.SyncState is SyncState.Sync or SyncState.Quorum).Select(n => n.Name)],
            DataLossBound = DataLossBound.Check(view, snapshot.Config).Evidence,
            FailoverTime = view.Primary?.Report?.FailoverTime?.Length,
            FailoverTimeReason = view.Primary?.Report?.FailoverTime?.Why,
            ActiveSite = view.ActiveSite,
            RemoteSite = view.RemoteSite,
            RemoteLagBytes = view.Primary?.Report?.Site?.Link?.LagBytes,
            RemoteLagSeconds = view.Primary?.Report?.Site?.Link?.LagSeconds,
            RemoteLastCommitAt = view.Nodes.Where(node => node.Node.Site == remoteSite).Max(node => node.Postgres?.LastCommitAt),
            VirtualAddress = VirtualAddressConfig.EndPointOf(snapshot.Config.AtSite(view.ActiveSite ?? SiteConfig.Main))?.Host,
            VirtualAddressHolder = AddressCheckup.HoldersIn(view, view.ActiveSite) is [var only] ? only : null,
            Poolers = view.Poolers.Count,
            PoolersPaused = view.Poolers.Count(p => p.Pooler.State is PoolerState.Paused or PoolerState.Pausing),
            Quorum = view.Store.HasQuorum,
            LockHolder = view.Lock is { Holder: var holder } ? $"{holder.Name}: {holder.Purpose}" : null,
            Automatic = snapshot.Config.Failover.Mode == FailoverMode.Automatic,
            Suspension = suspension,
            SuspendedNodes =
                [.. (await snapshot.Observer.SuspendedAsync(cancellationToken)).Values.OrderBy(s => s.Name, StringComparer.Ordinal)],
            ConfigFile = ConfigFile,
        };
    }

    /// <summary>
    /// Tests whether every acknowledged commit would survive the loss of each node or failure domain, by simulating elections with the real
    /// election rule.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NoPrimary"/>, or etcd does not respond.</exception>
    public async Task<IReadOnlyList<DurabilityVerdict>> TestDurabilityAsync(DurabilityScope scope, CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        var view = await snapshot.Observer.ObserveAsync(cancellationToken);
        return view.Store.HasQuorum
            ? DurabilityRule.Judge(view, snapshot.Config, scope, await ReadConsensusAsync(snapshot, cancellationToken))
            : throw new PgClusterException(Reason.StoreUnavailable, "could not determine the synchronous standbys: etcd is unavailable");
    }

    /// <summary>Every node; one that does not answer is a row with a state.</summary>
    public async Task<IReadOnlyList<ClusterNode>> GetNodesAsync(CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        return Shown(await snapshot.Observer.ObserveNodesAsync(cancellationToken), snapshot);
    }

    /// <summary>
    /// Returns the nodes, and the suspension of automatic failover (maintenance mode). The suspension is null if there is none, and also if
    /// etcd has not responded shortly after the agents, so that a lost etcd does not delay the list.
    /// </summary>
    public async Task<(IReadOnlyList<ClusterNode> Nodes, ClusterSuspension? Suspension)> GetNodesAndSuspensionAsync(
        CancellationToken cancellationToken)
    {
        // etcd gets half a second more than the agents took. With force, the suspension of any owner is returned, so no actor is needed.
        using var suspensionTimeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var reading = FindSuspensionAsync(actor: "", force: true, suspensionTimeout.Token);
        var nodes = await GetNodesAsync(cancellationToken);
        suspensionTimeout.CancelAfter(TimeSpan.FromMilliseconds(500));
        await _snapshots.ThrowIfLockedOutAsync(nodes.Any(node => node.State != NodeState.Unreachable), cancellationToken);
        await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return (nodes, reading.IsCompletedSuccessfully ? await reading : null);
    }

    /// <summary>
    /// Reads the node names from etcd, without contacting an agent. Returns the last known names if etcd does not respond.
    /// </summary>
    public async Task<IReadOnlyList<string>> GetNodeNamesAsync(CancellationToken cancellationToken) =>
        [.. (await _snapshots.NowAsync(cancellationToken)).Config.Nodes.Select(n => n.Name)];

    /// <summary>Every pooler, configured or registered; one that does not answer is a row with a state.</summary>
    public async Task<IReadOnlyList<PoolerInfo>> GetPoolersAsync(CancellationToken cancellationToken)
    {
        var poolers = await (await _snapshots.NowAsync(cancellationToken)).Observer.ObservePoolersAsync(cancellationToken);
        await _snapshots.ThrowIfLockedOutAsync(poolers.Any(one => one.Pooler.State != PoolerState.Unreachable), cancellationToken);
        return [.. poolers.Select(one => one.Pooler)];
    }

    /// <summary>Returns a node to service. The result is its suspension, or null if it was in service.</summary>
    /// <param name="actor">user@host of the caller.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>, or an etcd error.</exception>
    public async Task<NodeSuspension?> ResumeNodeAsync(string node, string actor, CancellationToken cancellationToken)
    {
        var config = (await _snapshots.NowAsync(cancellationToken)).Config;
        var state = await ClusterState.ReadAsync(_store, config, cancellationToken);
        return Reservation.Of(Named(node), state.Replacements) is { } reserved
            ? throw reserved.ToException()
            : await NodeSuspensions.ResumeAsync(_store, config, Named(node), actor, _time, cancellationToken);
    }

    /// <summary>The active suspension that a suspend or resume would replace; null if there is none.</summary>
    /// <param name="actor">user@host of the caller.</param>
    /// <param name="force">True to accept another owner's suspension.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.LockHeld"/>: it has another owner, and force is false.</exception>
    public async Task<ClusterSuspension?> FindSuspensionAsync(string actor, bool force, CancellationToken cancellationToken)
    {
        Require(ManagerCapability.Agents, "maintenance mode", ManagerTask.Suspend);
        var active = await Suspension.ReadAsync(_store, cancellationToken);
        Suspension.RefuseOthers(active, actor, force);
        return active;
    }

    /// <summary>
    /// Suspends automatic failover for a limited time. Returns when the leader's software watchdog is off, so that its agent can be
    /// stopped.
    /// </summary>
    /// <param name="length">For how long: 1 s to 7 days.</param>
    /// <param name="owner">user@host of the caller.</param>
    /// <param name="force">True to replace another owner's suspension.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>; <see cref="Reason.LockHeld"/>: another owner has suspended it;
    /// <see cref="Reason.StepTimeout"/>: it is suspended, and the leader has not confirmed that; or an etcd error.
    /// </exception>
    public async Task<ClusterSuspension> SuspendAsync(
        TimeSpan length, string why, string owner, bool force, CancellationToken cancellationToken)
    {
        Require(ManagerCapability.Agents, "maintenance mode", ManagerTask.Suspend);
        var suspension = await Suspension.BeginAsync(_store, _file, owner, why, length, force, _time, cancellationToken);
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        await snapshot.Scope.Manager.UntilSuspendedAsync(snapshot.Scope, suspension, cancellationToken);
        return suspension;
    }

    /// <summary>Ends a suspension early; null when there was none.</summary>
    /// <param name="actor">user@host of the caller.</param>
    /// <param name="force">True to accept another owner's suspension.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.LockHeld"/>: it has another owner, and force is false.</exception>
    public async Task<ClusterSuspension?> ResumeAsync(string actor, bool force, CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        return await snapshot.Scope.Manager.ResumeAsync(
            snapshot.Scope, () => Suspension.EndAsync(_store, _file, actor, force, _time, cancellationToken), cancellationToken);
    }

    /// <summary>Simulates the election that would follow the loss of the leader. Queries every agent and changes nothing.</summary>
    public async Task<ElectionOutlook> RehearseElectionAsync(CancellationToken cancellationToken)
    {
        Require(ManagerCapability.Elections, "an election");
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        return await RehearseElectionAsync(snapshot, ReadConsensusAsync(snapshot, cancellationToken), cancellationToken);
    }

    /// <summary>Simulates the election without the observers' consensus, because a display cannot wait for their next reports.</summary>
    internal async Task<ElectionOutlook> RehearseWithoutObserversAsync(CancellationToken cancellationToken) => await RehearseElectionAsync(
        await _snapshots.NowAsync(cancellationToken), Task.FromResult<ConsensusView?>(null), cancellationToken);

    private async Task<ElectionOutlook> RehearseElectionAsync(
        MemberSnapshot snapshot, Task<ConsensusView?> agreeing, CancellationToken cancellationToken)
    {
        Require(ManagerCapability.Elections, "an election");
        var health = await agreeing;
        var ballot = await ElectionBallot.ReadAsync(_store, _file, cancellationToken);
        var verdict = await ballot.VoteAsync(
            snapshot.Config, (node, token) => snapshot.Peers.Node(node.Name).GetStatusAsync(token), ballot.State.Leader?.Node,
            node => health?.IsHealthySuccessor(node, ballot.LastLeader?.Node), _time, cancellationToken);
        return new ElectionOutlook
        {
            Cluster = snapshot.Config.Name,
            Leader = ballot.State.Leader?.Node,
            Winner = verdict.Winner,
            Vouched = verdict.Vouched,
            Suspended = ballot.State.IsSuspended || snapshot.Config.Failover.Mode != FailoverMode.Automatic,
            Evidence = verdict.Evidence,
            Candidates = verdict.Candidates,
        };
    }

    /// <summary>Adds the report of an operation that ran outside this connection to the history, if etcd is reachable.</summary>
    internal Task RecordAsync(OperationReport report) => OperationHistory.TryAddAsync(_store, report, _file.Failover.UndoTimeout, _time);

    /// <summary>
    /// Has the leader adjust the roles at once, as it does automatically every roles.adjustment_interval; returns what was changed. With
    /// <see cref="RoleAdjustmentRequest.PlanOnly"/> nothing is changed, and the plan says what would be.
    /// </summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.NoPrimary"/>: there is no leader. <see cref="Reason.InvalidConfiguration"/>: the roles are the operator's
    /// (synchronous.mode manual). <see cref="Reason.PlanStale"/>: the leader has changed meanwhile.
    /// </exception>
    public async Task<RolePlan> AdjustRolesAsync(RoleAdjustmentRequest request, CancellationToken cancellationToken)
    {
        Require(ManagerCapability.ReplicationControl, "a role adjustment", ManagerTask.ChangeNode);
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        var leader = await _store.GetLeaderAsync(cancellationToken)
            ?? throw new PgClusterException(Reason.NoPrimary, "cannot adjust the replication roles: the cluster has no leader");
        return await snapshot.Peers.Node(leader.Node).AdjustRolesAsync(request, cancellationToken);
    }

    /// <summary>
    /// Waits until all the nodes meet the condition at the same time, and returns them. Polls about twice a second, and tolerates
    /// unavailable nodes and etcd until the timeout.
    /// </summary>
    /// <param name="names">Null for all nodes that are members at each poll.</param>
    /// <param name="timeout">How long: 1 ms to 7 days.</param>
    /// <param name="looked">Receives each node's readiness after every poll; may be null.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.NodeNotReady"/>, with the reason for each node; <see cref="Reason.NodeNotFound"/>;
    /// <see cref="Reason.InvalidArgument"/>.
    /// </exception>
    public async Task<IReadOnlyList<ClusterNode>> WaitForNodesAsync(
        IReadOnlyCollection<string>? names, NodeCondition condition, TimeSpan timeout, Action<IReadOnlyList<NodeReadiness>>? looked,
        CancellationToken cancellationToken)
    {
        if (names is not null)
        {
            var config = (await _snapshots.NowAsync(cancellationToken)).Config;
            names = [.. names.Select(config.NodeNamed)];
        }

        var view = await new ReadinessWait(LookAsync, _time)
            .RunAsync(names, condition, timeout, looked ?? (static _ => { }), cancellationToken);
        return Shown(view.Nodes.IntersectBy(ReadinessWait.Chosen(view, names), n => n.Name), _snapshots.Last);

        async Task<ReadinessSnapshot> LookAsync(CancellationToken token)
        {
            var snapshot = await _snapshots.NowAsync(token);
            var viewing = snapshot.Observer.ObserveAsync(token);
            var agreeing = condition == NodeCondition.Ready ? ReadConsensusAsync(snapshot, token) : Task.FromResult<ConsensusView?>(null);
            await Task.WhenAll(viewing, agreeing);
            return new ReadinessSnapshot(await viewing, await agreeing);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _patroni?.Dispose();
        await _snapshots.DisposeAsync();
        await _store.DisposeAsync();
    }

    /// <summary>The rows for the user. Each lists the options in which the node's entry in etcd overrides the configuration file.</summary>
    private ClusterNode[] Shown(IEnumerable<NodeObservation> nodes, MemberSnapshot snapshot) =>
        [.. nodes.Select(n => n.Node with { Overrides = NodeSettings.Overrides(_file, snapshot.Config, n.Name) })];

    /// <summary>Refuses a request that needs a capability which the cluster's manager lacks.</summary>
    /// <param name="what">The request, as a noun phrase.</param>
    internal void Require(ManagerCapability capability, string what, ManagerTask task = ManagerTask.Other)
    {
        if (!Manager.Has(capability))
        {
            throw Manager.Unsupported(what, Name, Manager.HowTo(task, Name));
        }
    }

    /// <summary>
    /// True if the pooler takes its logins from the primary. Null if its proxy has no report or etcd does not respond, which is no error
    /// because the pooler may still serve its clients.
    /// </summary>
    private async Task<bool?> FollowsServerAsync(PoolerConfig pooler, CancellationToken cancellationToken)
    {
        try
        {
            var entry = await _store.GetAsync(StoreKeys.Proxies + pooler.Name, cancellationToken);
            return ProxyReport.FromJson(entry?.Value ?? "") is { } report ? report.LoginRevision is not null : null;
        }
        catch (PgClusterException)
        {
            return null;
        }
    }
}
