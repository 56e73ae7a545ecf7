namespace PgCluster.Engine.Store;

/// <summary>
/// Where a cluster agrees: a linearizable key-value store with revisions, leases and watches (etcd). Keys are relative to the
/// cluster's namespace. Every method throws <see cref="PgClusterException"/> with <see cref="Reason.StoreUnavailable"/>,
/// <see cref="Reason.NoQuorum"/> or <see cref="Reason.AccessDenied"/> when the store cannot answer within its timeout.
/// </summary>
internal interface IClusterStore : IAsyncDisposable
{
    /// <summary>Who writes here, for the history: the name in this process's certificate of the cluster; null without one.</summary>
    string? Author => null;

    /// <summary>How often this process has seen the store go back in time. Revisions can be compared only within one generation.</summary>
    int Generation => 0;

    /// <summary>Reads one key; null when it is absent.</summary>
    Task<StoreEntry?> GetAsync(string key, CancellationToken cancellationToken);

    /// <summary>Reads every key that begins with <paramref name="prefix"/>, ordered by key, with the revision of the reading.</summary>
    Task<StoreRange> ListAsync(string prefix, CancellationToken cancellationToken);

    /// <summary>
    /// Reads these keys, the few that begin with <paramref name="prefix"/>, and who holds the lock under <paramref name="lockPrefix"/>, all
    /// at one revision.
    /// </summary>
    Task<StoreSnapshot> GetSnapshotAsync(IReadOnlyList<string> keys, string prefix, string lockPrefix, CancellationToken cancellationToken);

    /// <summary>
    /// The first keys that begin with <paramref name="prefix"/>, as many as there are beyond <paramref name="keep"/>, but at most as one
    /// transaction can delete.
    /// </summary>
    Task<IReadOnlyList<string>> ListSurplusAsync(string prefix, int keep, CancellationToken cancellationToken);

    /// <summary>Writes a key, under a lease when one is given. Returns the revision.</summary>
    Task<long> PutAsync(string key, string value, IStoreLease? lease, CancellationToken cancellationToken);

    /// <summary>Deletes a key. Returns true when it was there.</summary>
    Task<bool> DeleteAsync(string key, CancellationToken cancellationToken);

    /// <summary>
    /// Writes a key only when its value is another; an absent key is created. The record of an equal value stays as it is,
    /// mod-revision included. Returns the mod-revision.
    /// </summary>
    Task<long> CompareAndUpdateAsync(string key, string value, CancellationToken cancellationToken);

    /// <summary>Does all <paramref name="operations"/> at one revision when every condition holds, else nothing.</summary>
    Task<StoreCommit> CommitAsync(
        IReadOnlyList<StoreCondition> conditions, IReadOnlyList<StoreOperation> operations, CancellationToken cancellationToken);

    /// <summary>Takes a lease of that length and keeps it alive until it is disposed, which revokes it.</summary>
    Task<IStoreLease> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken);

    /// <summary>
    /// Watches a key, or a prefix. Returns when the store has acknowledged the watch, so that no later write can be missed.
    /// </summary>
    /// <param name="key">The key, or the prefix.</param>
    /// <param name="isPrefix">True to watch every key that begins with <paramref name="key"/>.</param>
    /// <param name="fromRevision">First revision wanted; 0 for whatever comes next.</param>
    /// <param name="cancellationToken">Ends the wait for the acknowledgement; to end the watch, dispose it.</param>
    Task<IStoreWatch> WatchAsync(string key, bool isPrefix, long fromRevision, CancellationToken cancellationToken);

    /// <summary>
    /// Takes the fair lock under <paramref name="prefix"/>, waiting for those who came before. Laid out as etcd's own
    /// concurrency package does (one key per lease, the lowest create-revision holds it), so that other tools that lock there are kept out
    /// too.
    /// </summary>
    /// <param name="prefix">Key prefix of the lock, ending in a slash.</param>
    /// <param name="holder">Who takes it and why; what others are told while they wait.</param>
    /// <param name="timeToLive">Length of the lease below it.</param>
    /// <param name="timeout">How long to wait for it.</param>
    /// <param name="cancellationToken">Ends the wait; the place in the queue is given back.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.LockHeld"/>, naming the holder, when the timeout is over.</exception>
    Task<IStoreLock> AcquireLockAsync(
        string prefix, LockHolder holder, TimeSpan timeToLive, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>Who holds the lock under <paramref name="prefix"/>; null when it is free.</summary>
    Task<StoreLockState?> GetLockAsync(string prefix, CancellationToken cancellationToken);

    /// <summary>Each endpoint's answer, and whether there is a quorum.</summary>
    Task<StoreHealth> GetHealthAsync(CancellationToken cancellationToken);
}

/// <summary>A lease that is kept alive; keys written under it vanish when it ends. Disposing revokes it.</summary>
internal interface IStoreLease : IAsyncDisposable
{
    /// <summary>The lease's id in the store.</summary>
    long Id { get; }

    /// <summary>How long the store keeps it after a renewal.</summary>
    TimeSpan TimeToLive { get; }

    /// <summary>
    /// When the latest renewal that was granted was sent, as a timestamp of the store's clock (<see cref="TimeProvider.GetTimestamp"/>):
    /// the store does not end the lease before <see cref="TimeToLive"/> after that moment.
    /// </summary>
    long RenewedAt { get; }

    /// <summary>
    /// Cancelled as soon as the lease can no longer be relied on: the store said it is gone, or its time is over by this process's clock
    /// without a renewal, whichever is first.
    /// </summary>
    CancellationToken Lost { get; }

    /// <summary>
    /// Renews no more and revokes nothing: what was written under it stays for the time that is left, for a successor to take over.
    /// </summary>
    ValueTask AbandonAsync();
}

/// <summary>A held lock. Disposing gives it back.</summary>
internal interface IStoreLock : IAsyncDisposable
{
    /// <summary>The key that holds it.</summary>
    string Key { get; }

    /// <summary>Create-revision of that key: ownership is proven by a transaction that compares it.</summary>
    long CreateRevision { get; }

    /// <summary>Cancelled as soon as the lock can no longer be relied on. See <see cref="IStoreLease.Lost"/>.</summary>
    CancellationToken Lost { get; }
}

/// <summary>
/// A watch that survives restarts of the store and the loss of an endpoint by resuming after the last revision it delivered. Disposing ends
/// it.
/// </summary>
internal interface IStoreWatch : IAsyncDisposable
{
    /// <summary>Events in order of revision, each once, until the watch is disposed or the token cancelled. Read it once.</summary>
    IAsyncEnumerable<StoreEvent> ReadAllAsync(CancellationToken cancellationToken);
}
