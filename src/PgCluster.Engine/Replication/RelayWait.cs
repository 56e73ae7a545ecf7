using PgCluster.Engine.Node;

namespace PgCluster.Engine.Replication;

/// <summary>Lets only one base backup cross the link when a whole site is reinitialized, as after a restore.</summary>
internal sealed class RelayWait(NodeContext node)
{
    private long? _since;

    /// <summary>True while a preferred upstream takes its base backup, and for failover.follow_timeout before and after that.</summary>
    public async Task<bool> PostponesBaseBackupAsync(string leader, CancellationToken cancellationToken)
    {
        var reports = node.IsRemote ? await node.Store.GetReportsAsync(cancellationToken) : [];
        var relays = reports.IntersectBy(node.Config.UpstreamsOf(node.Self, leader), report => report.Name)
            .Where(report => report.LastFailure is null).ToList();
        var since = _since is { } earlier && relays.TrueForAll(relay => relay.Job is null) ? earlier : node.Time.GetTimestamp();
        var waits = relays.Count > 0 && new CascadeRule(node.Config, leader, reports).BackupSource(node.Self) is null
            && node.Time.GetElapsedTime(since) < node.Config.Failover.FollowTimeout;
        _since = waits ? since : null;
        return waits;
    }
}
