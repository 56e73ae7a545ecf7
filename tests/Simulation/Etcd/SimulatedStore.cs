using System.Globalization;

namespace PgCluster.Tests.Simulation.Etcd;

/// <summary>The store as one process sees it.</summary>
internal sealed class SimulatedStore(SimulatedProcess process, EtcdServer server, TimeSpan timeout) : IClusterStore
{
    private readonly EtcdConnection _connection = new(process, server);

    public int Generation => _connection.Generation;

    public long HighestRevision => _connection.HighestRevision;

    /// <summary>The mod revision of the last leader's record, as this process read it last.</summary>
    public long LastLeaderRevision { get; private set; }

    public Task<StoreEntry?> GetAsync(string key, CancellationToken cancellationToken) =>
        ReadAsync(() => server.GetForClient(key), cancellationToken);

    public Task<StoreRange> ListAsync(string prefix, CancellationToken cancellationToken) =>
        ReadAsync(() => new StoreRange(server.List(prefix), server.Revision), cancellationToken);

    public async Task<StoreSnapshot> GetSnapshotAsync(
        IReadOnlyList<string> keys, string prefix, string lockPrefix, CancellationToken cancellationToken)
    {
        var snapshot = await ReadAsync(
            () => new StoreSnapshot([.. keys.Select(server.Get).OfType<StoreEntry>(), .. server.List(prefix)], Owner(lockPrefix)),
            cancellationToken);
        LastLeaderRevision = snapshot.Entries.FirstOrDefault(e => e.Key == StoreKeys.LastLeader)?.ModRevision ?? LastLeaderRevision;
        return snapshot;
    }

    public Task<IReadOnlyList<string>> ListSurplusAsync(string prefix, int keep, CancellationToken cancellationToken) =>
        ReadAsync<IReadOnlyList<string>>(() => [.. server.List(prefix).SkipLast(keep).Select(e => e.Key)], cancellationToken);

    public Task<StoreLockState?> GetLockAsync(string prefix, CancellationToken cancellationToken) =>
        ReadAsync(() => Owner(prefix), cancellationToken);

    public Task<long> PutAsync(string key, string value, IStoreLease? lease, CancellationToken cancellationToken) =>
        WriteAsync([key], () => server.Commit([], [new StoreOperation.Put(key, value, lease)]).Revision, cancellationToken);

    public Task<bool> DeleteAsync(string key, CancellationToken cancellationToken) =>
        WriteAsync(
            [key], () => server.Get(key) is not null && server.Commit([], [new StoreOperation.Delete(key)]).Succeeded, cancellationToken);

    public Task<long> CompareAndUpdateAsync(string key, string value, CancellationToken cancellationToken) => WriteAsync(
        [key],
        () => server.Get(key) is { } entry && entry.Value == value
            ? entry.ModRevision
            : server.Commit([], [new StoreOperation.Put(key, value)]).Revision,
        cancellationToken);

    public Task<StoreCommit> CommitAsync(
        IReadOnlyList<StoreCondition> conditions, IReadOnlyList<StoreOperation> operations, CancellationToken cancellationToken) =>
        WriteAsync(
            [.. conditions.Select(c => c.Key), .. operations.Select(o => o.Key)], () => server.Commit(conditions, operations),
            cancellationToken);

    public async Task<IStoreLease> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        var (sentAt, whole) = (process.Clock.GetTimestamp(), Seconds(Math.Ceiling(timeToLive.TotalSeconds)));
        return new SimulatedLease(_connection, await ReadAsync(() => server.Grant(whole), cancellationToken), whole, sentAt, timeout);
    }

    public async Task<IStoreWatch> WatchAsync(string key, bool isPrefix, long fromRevision, CancellationToken cancellationToken)
    {
        var generation = Generation;
        var now = await ReadAsync(() => server.Revision, cancellationToken);
        return new SimulatedWatch(_connection, key, isPrefix, fromRevision > 0 ? fromRevision : now + 1, generation);
    }

    public async Task<IStoreLock> AcquireLockAsync(
        string prefix, LockHolder holder, TimeSpan timeToLive, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var began = process.Clock.GetTimestamp();
        var lease = await GrantLeaseAsync(timeToLive, cancellationToken);
        try
        {
            var key = string.Create(CultureInfo.InvariantCulture, $"{prefix}{lease.Id:x}");
            var revision = await PutAsync(key, holder.ToJson(process.Clock.GetUtcNow()), lease, cancellationToken);
            while (await GetLockAsync(prefix, cancellationToken) is var owner && owner?.Key != key)
            {
                if (process.Clock.GetElapsedTime(began) > timeout)
                {
                    throw new PgClusterException(Reason.LockHeld, $"{owner?.Holder.Name} holds the lock");
                }

                await Task.Delay(Ms(100), process.Clock, cancellationToken);
            }

            return new HeldLock(key, revision, lease);
        }
        catch
        {
            await lease.DisposeAsync();
            throw;
        }
    }

    public async Task<StoreHealth> GetHealthAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ReadAsync(() => new StoreHealth(true, server.Revision, [new("etcd", true, true, "3.5.0", "")]), cancellationToken);
        }
        catch (PgClusterException e)
        {
            return new(false, 0, [new("etcd", false, false, "", e.Message)]);
        }
    }

    public ValueTask DisposeAsync() => default;

    private StoreLockState? Owner(string prefix) => server.List(prefix).MinBy(e => e.CreateRevision) is { } first
        ? new(first.Key, first.CreateRevision, LockHolder.FromJson(first.Value))
        : null;

    private Task<T> ReadAsync<T>(Func<T> read, CancellationToken cancellationToken) =>
        _connection.RequestAsync(read, null, timeout, cancellationToken);

    /// <summary>As with the real client, a write that arrives late takes effect only if none of its keys has changed meanwhile.</summary>
    private Task<T> WriteAsync<T>(string[] keys, Func<T> write, CancellationToken cancellationToken)
    {
        var before = Array.ConvertAll(keys, server.Get);
        return _connection.RequestAsync(write, () => keys.Select(server.Get).SequenceEqual(before), timeout, cancellationToken);
    }

    private sealed record HeldLock(string Key, long CreateRevision, IStoreLease Lease) : IStoreLock
    {
        public CancellationToken Lost => Lease.Lost;

        public ValueTask DisposeAsync() => Lease.DisposeAsync();
    }
}
