namespace PgCluster.Engine.Cluster;

/// <summary>
/// Value of <c>/abandoned-timeline</c>: the highest timeline that a server began without the leader lease, as in a manual promotion. That
/// server may have archived files under this number, so the next promotion takes a higher one.
/// </summary>
/// <param name="SystemIdentifier">The timeline means nothing under another one.</param>
internal sealed record AbandonedTimeline(string SystemIdentifier, int Timeline) : IKeyedRecord
{
    // A manual promotion takes the next free number. A forced move skips 32 numbers, so that the site that it replaces stays below it.
    // If that site runs on and skipped the new timeline too, its nodes could not rejoin.
    private const int MostSkipped = 8;

    public static string Key => StoreKeys.AbandonedTimeline;

    /// <summary>
    /// The timelines that an agent found on its own server, and that no leader had. They stay an operator's to discard, however many
    /// failovers follow. Null for none.
    /// </summary>
    public IReadOnlyList<int>? Unled { get; init; }

    /// <summary>The highest timeline that a promotion of this standby must exceed, besides those of the earlier leaders.</summary>
    public static int HighestFor(PostgresStatus standby, ClusterState state) =>
        Math.Max(Of(standby, state)?.Timeline ?? 0, standby.Timeline);

    /// <summary>The record for the data of this server; null for none.</summary>
    public static AbandonedTimeline? Of(PostgresStatus server, ClusterState? state) =>
        AbandonedTimeline.FromJson(state?[Key]?.Value) is { } abandoned && abandoned.SystemIdentifier == server.SystemIdentifier
            ? abandoned
            : null;

    /// <summary>True if the next promotion after a primary on that timeline must skip this one.</summary>
    public bool IsJustAbove(int primaryTimeline) => Timeline > primaryTimeline && Timeline - primaryTimeline <= MostSkipped;

    /// <summary>Adds this record to the stored one, if it is just above the primary's timeline.</summary>
    public async Task RecordAsync(IClusterStore store, int primaryTimeline, CancellationToken cancellationToken)
    {
        if (!IsJustAbove(primaryTimeline))
        {
            return;
        }

        while (true)
        {
            var entry = await store.GetAsync(Key, cancellationToken);
            if (AddTo(AbandonedTimeline.FromJson(entry?.Value)) is not { } extended)
            {
                return;
            }

            if ((await store.CommitAsync([StoreCondition.Unchanged(Key, entry)], [extended.Put()], cancellationToken)).Succeeded)
            {
                return;
            }
        }
    }

    /// <summary>The record that replaces the stored one; null if that already says as much.</summary>
    internal AbandonedTimeline? AddTo(AbandonedTimeline? stored)
    {
        if (stored?.SystemIdentifier != SystemIdentifier)
        {
            return this;
        }

        var known = stored.Unled ?? [];
        int[] unled = [.. known.Union(Unled ?? [])];
        if (stored.Timeline >= Timeline && unled.Length == known.Count)
        {
            return null;
        }

        return new(SystemIdentifier, Math.Max(stored.Timeline, Timeline)) { Unled = unled };
    }
}
