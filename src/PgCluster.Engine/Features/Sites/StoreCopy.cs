using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Sites;

/// <summary>The permanent keys of etcd, from which the other site builds a new etcd after the loss of this one.</summary>
/// <param name="At">When the agent last heard from etcd.</param>
internal sealed record StoreCopy(int Epoch, long Revision, DateTimeOffset At, IReadOnlyDictionary<string, string> Keys) : IJsonRecord
{
    // The lost site may have failed over after this copy was taken, so the next promotion skips this many timelines. pg_rewind does nothing
    // between two timelines with the same number.
    private const int SkippedTimelines = 32;

    // The lost site may also have changed the settings, so this many revision numbers are skipped. A returning agent would otherwise keep
    // files whose revision is higher than any in etcd, as it does after a restore of etcd.
    private const int SkippedRevisions = 100;

    // etcd limits the size of a transaction, and an entry of the history can be large.
    private const int KeysPerWrite = 16;

    public LastLeader? ReadLastLeader() => LastLeader.FromJson(Keys.GetValueOrDefault(StoreKeys.LastLeader));

    /// <summary>Adds to a view without etcd what the new etcd would say about the nodes.</summary>
    public ClusterView Complete(ClusterView view, ClusterConfig file)
    {
        var config = MemberOverlay.Apply(file, Members.From(List(StoreKeys.Members)));
        var suspended = NodeSuspensions.From(List(StoreKeys.SuspendedNodes));
        return view with { LastLeader = ReadLastLeader(), Nodes = [.. view.Nodes.Select(Complete)] };

        NodeObservation Complete(NodeObservation node) => node with
        {
            Node = node.Node with
            {
                NoFailover = config.Nodes.Any(one => one.Name == node.Name && one.NoFailover),
                Suspended = suspended.GetValueOrDefault(node.Name)?.ToString(),
            },
        };
    }

    /// <summary>Fills an etcd that no daemon uses yet.</summary>
    public async Task LoadAsync(IClusterStore store, string lostSite, CancellationToken cancellationToken)
    {
        var keys = new Dictionary<string, string>(Keys) { [StoreKeys.LostSite] = lostSite };
        if (ReadLastLeader() is { } last)
        {
            keys[StoreKeys.LastLeader] = (last with { ReplacedTimeline = LastLeader.NextTimeline(0, last) + SkippedTimelines }).ToJson();
        }

        if (SettingsRecord.Read(Find(StoreKeys.Settings), Find(StoreKeys.UserMaps)) is { } settings)
        {
            keys[StoreKeys.Settings] = (settings with { LastNumber = settings.LastNumber + SkippedRevisions, Rollout = null }).ToJson();
        }

        foreach (var batch in keys.Chunk(KeysPerWrite))
        {
            await store.CommitAsync([], [.. batch.Select(key => new StoreOperation.Put(key.Key, key.Value))], cancellationToken);
        }
    }

    private StoreEntry? Find(string key) => List(key).FirstOrDefault(entry => entry.Key == key);

    private StoreEntry[] List(string prefix) =>
    [
        .. Keys.Where(key => key.Key.StartsWith(prefix, StringComparison.Ordinal))
            .Select(key => new StoreEntry(key.Key, key.Value, Revision, Revision, 1)),
    ];
}
