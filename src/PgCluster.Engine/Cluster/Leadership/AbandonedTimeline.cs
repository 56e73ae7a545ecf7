namespace PgCluster.Engine.Cluster;

/// <summary>
/// Value of <c>/abandoned-timeline</c>: the highest timeline that a server began without the leader lease, as in a manual promotion. That
/// server may have archived files under this number, so the next promotion takes a higher one.
/// </summary>
/// <param name="SystemIdentifier">The timeline means nothing under another one.</param>
internal sealed record AbandonedTimeline(string SystemIdentifier, int Timeline) : IKeyedRecord
{
    // A promotion writes a history file for every number that it skips, while the clients wait.
    private const int MostSkipped = 64;

    public static string Key => StoreKeys.AbandonedTimeline;

    /// <summary>The highest timeline that a promotion of this standby must exceed, besides those of the earlier leaders.</summary>
    public static int HighestFor(PostgresStatus standby, ClusterState state) => Math.Max(Of(standby, state), standby.Timeline);

    /// <summary>The recorded timeline for the data of this server; 0 for none.</summary>
    public static int Of(PostgresStatus server, ClusterState? state) =>
        AbandonedTimeline.FromJson(state?[Key]?.Value) is { } abandoned && abandoned.SystemIdentifier == server.SystemIdentifier
            ? abandoned.Timeline
            : 0;

    /// <summary>Stores this record, unless the primary's timeline or the stored one is as high.</summary>
    public async Task RecordAsync(IClusterStore store, int primaryTimeline, CancellationToken cancellationToken)
    {
        if (Timeline <= primaryTimeline || Timeline - primaryTimeline > MostSkipped)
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
