using PgCluster.Adapters;
using PgCluster.Adapters.Etcd;
using PgCluster.Engine;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Health;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

// Read-only health queries.
internal sealed partial class ClusterConnection
{
    /// <summary>
    /// Each node's health as probed by this caller, as agreed by the observers, and as set by an operator. Waits up to two rounds for each
    /// observer's next report. Without etcd, the consensus is Unknown.
    /// </summary>
    public async Task<IReadOnlyList<NodeHealth>> GetNodeHealthAsync(CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        var probing = snapshot.Prober.ProbeAllAsync(cancellationToken);
        var reading = ReadConsensusAsync(snapshot, cancellationToken);
        var suspended = snapshot.Observer.SuspendedAsync(cancellationToken);
        await Task.WhenAll(probing, reading, suspended);
        await _snapshots.ThrowIfLockedOutAsync((await probing).Any(probe => probe.Report is not null), cancellationToken);
        return HealthRows.Nodes(snapshot.Config, await probing, await reading, await suspended);
    }

    /// <summary>The health observers, the required number of votes, and the missing observers.</summary>
    /// <exception cref="PgClusterException">etcd does not respond.</exception>
    public async Task<QuorumStatus> GetQuorumAsync(CancellationToken cancellationToken)
    {
        Require(ManagerCapability.Agents, "the vote of the health observers");
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        return HealthRows.Quorum(snapshot.Config, await snapshot.Health.ReadAsync(cancellationToken));
    }

    /// <summary>
    /// Selects a node to read from; see <see cref="ReadRouter"/>. A node is healthy after three consecutive successful probes. It is
    /// avoided if three of this connection's probes failed within a minute. If the request has no limit, failover.max_lag applies.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NoSuitableNode"/>, with the reason for each node.</exception>
    public async Task<SyncedNode> FindReadNodeAsync(ReadRequest request, CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        if (request is { MaxLagBytes: null, MaxLag: null, PastLsn: null })
        {
            request = request with { MaxLagBytes = snapshot.Config.Failover.MaxLag };
        }

        var suspended = snapshot.Observer.SuspendedAsync(cancellationToken);
        var last = snapshot.Observer.LastLeaderAsync(cancellationToken);
        var trackers = snapshot.Config.Nodes.ToDictionary(n => n.Name, n => new NodeHealthTracker(n.Name, _time), StringComparer.Ordinal);
        for (var attempt = 0; attempt < NodeHealthTracker.Threshold; attempt++)
        {
            // A node that failed is not probed again, so a dead host costs only one timeout.
            foreach (var probe in await snapshot.Prober.ProbeAsync(
                snapshot.Config.Nodes.Where(n => trackers[n.Name].State == HealthState.Unknown), cancellationToken))
            {
                trackers[probe.Node].Record(probe);
                if (!probe.Success)
                {
                    _errors.Record(probe.Node, NodeErrorKind.Read);
                }
            }
        }

        var reports = snapshot.Config.Nodes
            .Select(n => (Node: n, trackers[n.Name].Last?.Report, Detail: trackers[n.Name].Last?.Detail ?? "")).ToArray();

        // Combine turns the probe results into node rows, and WalEnd is the position from which each node's lag is measured.
        var ahead = await snapshot.Observer.FindAheadAsync(reports, cancellationToken);
        var rows = snapshot.Observer.Combine(reports, await suspended, ahead);
        var end = WalEnd.Of([.. rows.Select(r => r.Postgres).OfType<PostgresStatus>()], await last);
        return ReadRouter.Choose(
            snapshot.Config.Name,
            [
                .. rows.Select(r =>
                    new ReadCandidate(end.Measure(r), trackers[r.Name].State, _errors.IsOpen(r.Name), trackers[r.Name].Last?.Detail ?? ""))
            ],
            request,
            Random.Shared.Next);
    }

    /// <summary>
    /// Checks the cluster's health and its readiness for a failover. An unreachable component is reported as a check result.
    /// </summary>
    public async Task<IReadOnlyList<PreflightCheck>> CheckAsync(CancellationToken cancellationToken) =>
        (await EvaluateAsync(_ => true, TrialScope.All, cancellationToken)).Checks;

    /// <inheritdoc cref="CheckSelection.Apply"/>
    public async Task<IReadOnlyList<PreflightCheck>> CheckSelectedAsync(
        string[]? include, string[]? exclude, CancellationToken cancellationToken)
    {
        include = include ?? [];
        exclude = exclude ?? [];
        var result = await EvaluateAsync(name => CheckSelection.Selects(name, include, exclude), TrialScope.All, cancellationToken);
        return CheckSelection.Apply(result.Facts, result.Checks, include, exclude);
    }

    /// <summary>
    /// Observes the cluster, and has every running node open trial sessions, which show whether it could serve applications.
    /// </summary>
    internal async Task<ClusterView> TryServingAsync(TrialScope scope, CancellationToken cancellationToken)
    {
        var observer = new ClusterObserver((await _snapshots.NowAsync(cancellationToken)).Scope with { Trials = scope });
        return await observer.TryServingAsync(await observer.ObserveAsync(cancellationToken), cancellationToken);
    }

    /// <summary>
    /// Runs the checks. The requests that only unselected checks need are skipped, so the caller must ignore the results of those checks.
    /// If a check fails while a planned failover is changing the cluster, all checks are repeated after that failover.
    /// </summary>
    private async Task<Evaluation> EvaluateAsync(Func<string, bool> isSelected, TrialScope scope, CancellationToken cancellationToken)
    {
        // This read starts before the checks, so that it shows the state at their beginning. Its result is null without etcd.
        var readingFailover = FailoverSight.ReadAsync(_store, _file, cancellationToken);
        var result = await EvaluateOnceAsync(isSelected, scope, cancellationToken);
        var before = await readingFailover;
        if (before is not null && !IsSound(result.Checks) && await before.OutlastFailoverAsync(_store, _file, _time, cancellationToken))
        {
            return await EvaluateOnceAsync(isSelected, scope, cancellationToken);
        }

        return result;
    }

    private async Task<Evaluation> EvaluateOnceAsync(Func<string, bool> isSelected, TrialScope scope, CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.FromLeaderAsync(cancellationToken);

        // These requests run in parallel. A task is null if its checks do not apply. Each task is awaited again where its result is used.
        var viewing = snapshot.Observer.ObserveForCheckupAsync(isSelected, scope, cancellationToken);
        var clients = isSelected(ClientCheckup.Probe) || isSelected(ClientCheckup.Errors)
            ? new ClientInquiry(snapshot.Config, snapshot.Peers, _time)
                .CheckAsync(viewing, commits: scope == TrialScope.All, cancellationToken)
            : null;
        var consensus = ReadConsensusAsync(snapshot, cancellationToken);
        var election = OrNullAsync(RehearseElectionAsync(snapshot, consensus, cancellationToken));
        var clocks = ReadClocksAsync(snapshot, cancellationToken);
        var settings = ReadSettingsAsync(snapshot, cancellationToken);
        var diagnostics = new ClusterDiagnostics(snapshot.Config, snapshot.Peers, _time);
        var members = _store is EtcdStore etcd ? EtcdMembers.ReadAsync(etcd.Client, cancellationToken) : null;
        var certificates = diagnostics.CheckCertificatesAsync(viewing, cancellationToken);
        await Task.WhenAll(viewing, consensus, election, clocks, settings, certificates);
        var view = await viewing;
        if (view.Nodes.Any(node => node.Serving is not null && node.ServingFaults != (node.Report?.ServingFaults ?? 0)))
        {
            // A node's vote includes its number of serving faults. The trials of this observation have found another number than
            // the simulated election used, so it is repeated.
            election = OrNullAsync(RehearseElectionAsync(snapshot, consensus, cancellationToken));
        }

        // The following requests depend on the observed view. Those that read etcd are skipped if it has no quorum.
        var ballot = view.Store.HasQuorum ? await OrNullAsync(ElectionBallot.ReadAsync(_store, _file, cancellationToken)) : null;
        var features = Task.WhenAll(FeatureList.All.Select(feature => feature.CheckAsync(snapshot.Scope, view, cancellationToken)));
        var waits = Activity.CheckAsync(view.Nodes.Select(n => n.Node), [.. view.Poolers.Select(p => p.Pooler)], cancellationToken);
        var roles = view.Store.HasQuorum && _store is EtcdStore own
            ? EtcdRolesCheck.RunAsync(own.Client, view.Store, cancellationToken)
            : null;
        var logins = diagnostics.CheckPoolerLoginsAsync(view, cancellationToken);
        var defects = diagnostics.CheckPoolerDefectsAsync(view, cancellationToken);
        var (suspensionRead, suspension) = await ReadSuspensionAsync(view.Store.HasQuorum, cancellationToken);
        var (servers, unread) = await settings;
        var hosts = PoolerAccess.Hosts(snapshot.Config, view.Poolers.Select(p => p.Pooler), servers.Values.SelectMany(s => s.Access ?? []));
        var facts = new CheckupFacts
        {
            Config = snapshot.Config,
            OpenFiles = SecretFile.FindOpen(_file),
            View = view,
            StoreMembers = members is null ? [] : await members,
            Leader = ballot?.State.Leader,
            LastLeader = ballot?.LastLeader,
            StoreWasRead = ballot is not null && suspensionRead,
            Suspension = suspension,
            Consensus = await consensus,
            Outlook = await election,
            ClockOffsets = await clocks,
            Settings = servers,
            SettingsErrors = unread,
            Addresses = await HostAddresses.FindAsync(hosts, snapshot.Config.Postgres.ConnectTimeout, _time, cancellationToken),
        };
        var checks = RootCauses.Arrange(
        [
            .. Checkup.Run(facts), .. await waits, .. roles is null ? [] : await roles, .. await logins,
            .. (await features).SelectMany(found => found), .. await defects, .. await certificates,
            .. clients is null ? [] : await clients,
        ]);
        return new(facts, checks);
    }

    /// <summary>
    /// Identifies the process whose restart shows that a node was restarted: its agent, or else its server. Null while it is down.
    /// </summary>
    internal async Task<(int Pid, DateTimeOffset StartedAt)?> FindProcessAsync(string node, CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        if (snapshot.Agentless is not null)
        {
            var nodes = await snapshot.Observer.ObserveNodesAsync(cancellationToken);

            // Without agents, the start time of the server alone identifies the process.
            return nodes.First(n => n.Name == node).Manager?.StartedAt is { } started
                ? (Pid: 0, StartedAt: started)
                : null;
        }

        var listing = await snapshot.Daemons.ListAsync(cancellationToken);
        return listing.Daemons.FirstOrDefault(d => d.Name == $"supervise-{node}" && d.State == DaemonState.Running) is { } agent
            ? (agent.Pid, agent.StartedAt)
            : null;
    }

    public async Task<ClusterDiagnostics> GetDiagnosticsAsync(CancellationToken cancellationToken)
    {
        var snapshot = await _snapshots.NowAsync(cancellationToken);
        return new(snapshot.Config, snapshot.Peers, _time);
    }

    /// <summary>True when no check failed; a warning is no failure.</summary>
    public static bool IsSound(IEnumerable<PreflightCheck> checks) => Checkup.IsSound(checks);

    private static async Task<ConsensusView?> ReadConsensusAsync(MemberSnapshot snapshot, CancellationToken cancellationToken)
    {
        if (snapshot.Agentless is not null)
        {
            return null;
        }

        try
        {
            var observers = await snapshot.Health.ReadAsync(cancellationToken);
            return HealthConsensus.Judge(observers, snapshot.Config);
        }
        catch (PgClusterException)
        {
            // This caller's probes are useful even without the consensus.
            return null;
        }
    }

    internal static async Task<T?> OrNullAsync<T>(Task<T> work)
        where T : class?
    {
        try
        {
            return await work;
        }
        catch (PgClusterException)
        {
            // A separate check reports the health of etcd.
            return null;
        }
    }

    private async Task<(bool Read, ClusterSuspension? Suspension)> ReadSuspensionAsync(bool hasQuorum, CancellationToken cancellationToken)
    {
        try
        {
            return hasQuorum ? (true, await Suspension.ReadAsync(_store, cancellationToken)) : (false, null);
        }
        catch (PgClusterException)
        {
            return (false, null);
        }
    }

    /// <summary>A lower bound of each agent's clock offset: how far its timestamp is before the request or after the response.</summary>
    private async Task<IReadOnlyDictionary<string, TimeSpan>> ReadClocksAsync(MemberSnapshot snapshot, CancellationToken cancellationToken)
    {
        var asked = await Task.WhenAll(snapshot.Config.Nodes.Select(async node =>
        {
            var before = _time.GetUtcNow();
            var probe = (await snapshot.Prober.ProbeAsync([node], cancellationToken))[0];
            var after = _time.GetUtcNow();
            TimeSpan? offset;
            if (probe.Report?.ObservedAt is not { } reportedAt)
            {
                offset = null;
            }
            else if (reportedAt > after)
            {
                offset = reportedAt - after;
            }
            else if (reportedAt < before)
            {
                offset = reportedAt - before;
            }
            else
            {
                offset = TimeSpan.Zero;
            }

            return (node.Name, Offset: offset);
        }));
        return asked.Where(a => a.Offset is not null).ToDictionary(a => a.Name, a => a.Offset!.Value, StringComparer.Ordinal);
    }

    private static async Task<(Dictionary<string, ObservedSettings> Read, Dictionary<string, string> Errors)> ReadSettingsAsync(
        MemberSnapshot snapshot, CancellationToken cancellationToken)
    {
        var timeout = snapshot.Config.Postgres.ConnectTimeout;
        var reads = snapshot.Config.Nodes.ToDictionary(n => n.Name, n => snapshot.Servers.ReadSettingsAsync(n, timeout, cancellationToken));
        var read = new Dictionary<string, ObservedSettings>();
        var errors = new Dictionary<string, string>();
        foreach (var (node, reading) in reads)
        {
            try
            {
                read[node] = await reading;
            }
            catch (PgClusterException e)
            {
                errors[node] = e.Message;
            }
        }

        return (read, errors);
    }

    private sealed record Evaluation(CheckupFacts Facts, IReadOnlyList<PreflightCheck> Checks);
}
