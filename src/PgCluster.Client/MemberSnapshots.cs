using PgCluster.Engine.Features.Sites;

namespace PgCluster.Client;

/// <summary>
/// Provides the current <see cref="MemberSnapshot"/> of a cluster: its configuration with the members and the policy from etcd, and the
/// connections to those members. If etcd does not respond, the last known members apply. etcd is then skipped for a few seconds, so that
/// calls that can work without it do not each wait for a timeout.
/// </summary>
internal sealed class MemberSnapshots : IAsyncDisposable
{
    private static readonly TimeSpan SkipStoreFor = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    private readonly ClusterConfig _file;
    private readonly IClusterStore _store;
    private readonly TimeProvider _time;
    private readonly SemaphoreSlim _gate = new(1, 1);

    // Old snapshots stay open for the calls that still use them.
    private readonly List<MemberSnapshot> _all = [];

    // The timestamp of the last read of etcd if it failed; null if it succeeded.
    private long? _silentSince;

    // The timestamp at which a manager without agents was last asked for the members; null until it has responded once.
    private long? _refreshedAt;

    public MemberSnapshots(ClusterConfig file, IClusterStore store, TimeProvider time)
    {
        _file = file;
        _store = store;
        _time = time;
        Last = new MemberSnapshot(file, store, time);
        _all.Add(Last);
    }

    /// <summary>The last known members.</summary>
    public MemberSnapshot Last { get; private set; }

    /// <summary>The state that <see cref="NowAsync"/> has last read from etcd; null until etcd has responded.</summary>
    public ClusterState? LastState { get; private set; }

    /// <summary>Reads the current members.</summary>
    public async Task<MemberSnapshot> NowAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (_silentSince is { } since && _time.GetElapsedTime(since) < SkipStoreFor)
            {
                return Last;
            }

            await RefreshAsync(cancellationToken);
            var members = await ReadAsync(cancellationToken);
            _silentSince = members is null ? _time.GetTimestamp() : null;
            if (members is null)
            {
                return Last;
            }

            var config = ClusterPolicy.Apply(LastState?.Policy, MemberOverlay.Apply(_file, members));
            if (!config.Equals(Last.Config))
            {
                Last = new MemberSnapshot(config, _store, _time);
                _all.Add(Last);
            }

            return Last;
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>
    /// The current members as the leader reaches them. If the link between the sites is cut, this machine may still reach both. A plan must
    /// not rely on the remote site then, so the snapshot treats that site as unreachable.
    /// </summary>
    public async Task<MemberSnapshot> FromLeaderAsync(CancellationToken cancellationToken)
    {
        var all = await NowAsync(cancellationToken);

        // FindCutSiteAsync reads etcd, so it is skipped if the last read of etcd has failed.
        if (!all.Config.HasSites || _silentSince is not null || await FindCutSiteAsync(all, cancellationToken) is not { } cut)
        {
            return all;
        }

        await _gate.WaitAsync(cancellationToken);
        try
        {
            var known = _all.Find(other => other.Peers.CutSite == cut && other.Config.Equals(all.Config));
            if (known is null)
            {
                known = new MemberSnapshot(all.Config, _store, _time, cut);
                _all.Add(known);
            }

            return known;
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>
    /// If no daemon responds, asks etcd whether it refuses the credential. A healthy cluster would otherwise seem to be down.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/>: no daemon responds, and etcd refuses us.</exception>
    public async Task ThrowIfLockedOutAsync(bool anyResponds, CancellationToken cancellationToken)
    {
        if (anyResponds)
        {
            return;
        }

        using var limit = new TimeLimit(_file.Failover.HealthCheckTimeout, _time, cancellationToken);
        Task reading = Members.ReadAsync(_store, limit.Token);
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (reading.Exception?.InnerException is PgClusterException { Reason: Reason.AccessDenied } refusal)
        {
            throw new PgClusterException(
                Reason.AccessDenied, $"the credential for cluster '{_file.Name}' is revoked, expired or wrong: {refusal.Message}", refusal)
            {
                Remedy = "get the current cluster directory, or a new credential from Export-PgClusterCredential",
            };
        }
    }

    /// <summary>Keeps the store current until cancelled, if the cluster has no agents that do so.</summary>
    public Task TrackAsync(Action<string> warn, CancellationToken cancellationToken) =>
        Last.Agentless?.TrackAsync(_store, warn, cancellationToken) ?? Task.Delay(Timeout.InfiniteTimeSpan, _time, cancellationToken);

    public async ValueTask DisposeAsync()
    {
        foreach (var snapshot in _all)
        {
            await snapshot.DisposeAsync();
        }

        _gate.Dispose();
    }

    /// <summary>
    /// Has a manager without agents copy its members into the store. A failure is thrown only if that manager has never responded.
    /// </summary>
    private async Task RefreshAsync(CancellationToken cancellationToken)
    {
        // The first snapshot is that of the configuration file. Its manager does every refresh, at most once in RefreshInterval.
        if (_all[0].Agentless is not { } manager || (_refreshedAt is { } at && _time.GetElapsedTime(at) < RefreshInterval))
        {
            return;
        }

        try
        {
            await manager.RefreshAsync(_store, cancellationToken);
        }
        catch (PgClusterException) when (_refreshedAt is not null)
        {
            // The observation of the known members reports the error.
        }

        _refreshedAt = _time.GetTimestamp();
    }

    /// <summary>
    /// The site that the leader's probes cannot reach; null if there is none. Also null if the leader does not respond, because this
    /// machine may then be at the remote site.
    /// </summary>
    private async Task<string?> FindCutSiteAsync(MemberSnapshot all, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(_file.Failover.HealthCheckTimeout, _time, cancellationToken);
        try
        {
            if (await _store.GetLeaderAsync(limit.Token) is not { Node: var leader })
            {
                return null;
            }

            var entry = await _store.GetAsync(StoreKeys.Health + leader, limit.Token);
            if (HealthReport.FromJson(entry?.Value ?? "") is not { } probes || CutLink.FindSite(all.Config, probes) is not { } site)
            {
                return null;
            }

            return await all.Peers.HostAnswersAsync(leader, limit.Token) ? site : null;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private async Task ReadStateAsync(CancellationToken cancellationToken) =>
        LastState = await ClusterState.ReadAsync(_store, _file, cancellationToken);

    /// <summary>
    /// Reads the members, and updates the state. Null if etcd fails or times out. If only the state fails, the last one stays.
    /// </summary>
    private async Task<Members?> ReadAsync(CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(_file.Failover.HealthCheckTimeout, _time, cancellationToken);
        try
        {
            var members = Members.ReadAsync(_store, limit.Token);
            await ReadStateAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return await members;
        }
        catch (PgClusterException)
        {
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }
}
