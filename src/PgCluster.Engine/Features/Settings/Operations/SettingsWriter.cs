namespace PgCluster.Engine.Features.Settings;

/// <summary>The writes of one rollout to etcd. Each can be repeated after a lost response.</summary>
/// <param name="planned">The key as the plan saw it.</param>
internal sealed class SettingsWriter(IClusterStore store, StoreEntry? planned, SettingsProposal proposal)
{
    private const int MostRevisions = 100;

    private SettingsRevision Next => proposal.Next;

    /// <summary>Makes the new revision the desired one of these nodes.</summary>
    public async Task ExtendAsync(IReadOnlyList<string> nodes, OperationToken operation, CancellationToken cancellationToken)
    {
        var entry = await store.GetAsync(StoreKeys.Settings, cancellationToken);

        // The key must be as the plan saw it, unless this rollout has written it itself.
        if (entry?.ModRevision != planned?.ModRevision && SettingsRecord.Read(entry)?.Rollout?.LockRevision != operation.LockRevision)
        {
            throw new PgClusterException(Reason.PlanStale, "the cluster's settings changed after planning");
        }

        var record = new SettingsRecord(proposal.Fallback, Next.Number) { Rollout = new(Next, nodes, operation.LockRevision) };
        await CommitAsync(entry, operation, [record.Put()], cancellationToken);
    }

    /// <summary>Makes the new revision the cluster's, adds it to the history, and deletes the oldest entry of a full history.</summary>
    public async Task AcceptAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        var entry = await store.GetAsync(StoreKeys.Settings, cancellationToken);
        if (SettingsRecord.Read(entry)?.Current.Number != Next.Number)
        {
            await HideEarlierAsync(cancellationToken);
            var surplus = await store.ListSurplusAsync(StoreKeys.SettingsHistory, MostRevisions - 1, cancellationToken);
            var surplusAccess = await store.ListSurplusAsync(StoreKeys.AccessHistory, MostRevisions - 1, cancellationToken);
            await CommitAsync(
                entry, operation,
                [
                    new SettingsRecord(Next, Next.Number).Put(), CopyUserMaps(),
                    .. Record(SettingsHistory.EntryOf(proposal.Fallback, Next)),
                    .. surplus.Take(1).Concat(surplusAccess.Take(1)).Select(key => new StoreOperation.Delete(key)),
                ],
                cancellationToken);
        }
    }

    /// <summary>
    /// Removes the rollout, also after the lock was lost. Returns false if it never began, or another one has replaced it.
    /// </summary>
    public async Task<bool> WithdrawAsync(long lockRevision, CancellationToken cancellationToken)
    {
        var entry = await store.GetAsync(StoreKeys.Settings, cancellationToken);
        return SettingsRecord.Read(entry) is { } record && record.Rollout?.LockRevision == lockRevision
            && (await store.CommitAsync(
                [StoreCondition.Unchanged(StoreKeys.Settings, entry)],
                [(record with { Rollout = null }).Put()], cancellationToken)).Succeeded;
    }

    /// <summary>Keeps the copy that <see cref="SettingsRecord"/> describes equal to the accepted maps.</summary>
    private StoreOperation CopyUserMaps() => Next.UserMaps is { } maps
        ? new StoreOperation.Put(StoreKeys.UserMaps, maps.ToJson())
        : new StoreOperation.Delete(StoreKeys.UserMaps);

    /// <summary>Writes a history entry twice: without values for callers with read-only access, and complete for the others.</summary>
    private static StoreOperation[] Record(SettingsRevision entry) =>
    [
        new StoreOperation.Put(StoreKeys.SettingsRevision(entry.Number), SettingsHistory.ForReader(entry).ToJson()),
        new StoreOperation.Put(StoreKeys.AccessRevision(entry.Number), entry.ToJson()),
    ];

    /// <summary>
    /// Rewrites the history entries of version 0.4.0, which stored values and access rules where callers with read-only access can see
    /// them.
    /// </summary>
    private async Task HideEarlierAsync(CancellationToken cancellationToken)
    {
        foreach (var entry in (await store.ListAsync(StoreKeys.SettingsHistory, cancellationToken)).Entries)
        {
            if (SettingsRevision.FromJson(entry.Value) is { } revision && !SettingsHistory.IsForReader(revision))
            {
                await store.CommitAsync([StoreCondition.Unchanged(entry.Key, entry)], Record(revision), cancellationToken);
            }
        }
    }

    private async Task CommitAsync(
        StoreEntry? entry, OperationToken operation, IReadOnlyList<StoreOperation> writes, CancellationToken cancellationToken)
    {
        StoreCondition[] conditions =
        [
            StoreCondition.Unchanged(StoreKeys.Settings, entry),
            new StoreCondition.CreateRevisionIs(operation.LockKey, operation.LockRevision),
        ];
        if (!(await store.CommitAsync(conditions, writes, cancellationToken)).Succeeded)
        {
            throw new PgClusterException(Reason.LockLost, "the operation no longer holds the cluster lock") { IsUndoSafe = true };
        }
    }
}
