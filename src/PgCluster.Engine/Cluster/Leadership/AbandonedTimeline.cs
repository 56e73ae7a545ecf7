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

    /// <summary>The highest timeline that a promotion of this standby must exceed, besides those of the earlier leaders.</summary>
    public static int HighestFor(PostgresStatus standby, ClusterState state) => Math.Max(Of(standby, state), standby.Timeline);

    /// <summary>The recorded timeline for the data of this server; 0 for none.</summary>
    public static int Of(PostgresStatus server, ClusterState? state) =>
        AbandonedTimeline.FromJson(state?[Key]?.Value) is { } abandoned && abandoned.SystemIdentifier == server.SystemIdentifier
            ? abandoned.Timeline
            : 0;

    /// <summary>True if the next promotion after a primary on that timeline must skip this one.</summary>
    public bool IsJustAbove(int primaryTimeline) => Timeline > primaryTimeline && Timeline - primaryTimeline <= MostSkipped;

    /// <summary>Stores this record if it is just above the primary's timeline, and higher than the stored one.</summary>
    public async Task RecordAsync(IClusterStore store, int primaryTimeline, CancellationToken cancellationToken)
    {
        if (!IsJustAbove(primaryTimeline))
        {
            return;
        }

        while (true)
        {
            var entry = await store.GetAsync(Key, cancellationToken);
            var stored = AbandonedTimeline.FromJson(entry?.Value);
            if (stored?.SystemIdentifier == SystemIdentifier && stored.Timeline >= Timeline)
            {
                return;
            }

            if ((await store.CommitAsync([StoreCondition.Unchanged(Key, entry)], [this.Put()], cancellationToken)).Succeeded)
            {
                return;
            }
        }
    }
}
