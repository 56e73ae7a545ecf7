using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Backups;

/// <summary>Backups with pgBackRest, their tests, and restores.</summary>
internal sealed class BackupsFeature : Feature
{
    public override IEnumerable<string> Keys => [StoreKeys.Restore];

    public override IEnumerable<(string Name, string[] Consequences)> Causes =>
    [
        ("StoreQuorum", ["BackupRepository"]), ("BackupRepository", ["Archiver", "BackupWal", "BackupAge", "BackupNode"]),
        ("Archiver", ["BackupWal"]),
    ];

    public override IEnumerable<QuietCheck> FindQuietChecks(CheckupFacts facts) => BackupCheckup.FindQuietChecks(facts.View);

    /// <summary>The last restore; null when there was none, or the cluster has taken another system identifier since.</summary>
    public override IDataReplacement? FindReplacement(ClusterState state) =>
        state.Read<RestoreRecord>() is { } restore
        && restore.SystemIdentifier == state.Cluster?.SystemIdentifier ? restore : null;

    public override BackupDuty CreateDuty(DutyParts parts)
    {
        var node = parts.Node;
        var etcd = parts.Etcd;
        var local = parts.Local;
        var work = parts.GetOrAddWork(() => new BackupWork());
        var backups = new BackupAccess(node, etcd, local.Server, work);
        var reader = new RepositoryReader(etcd, local, backups);
        var collector = new WalCollector(node, etcd, parts.Others.Peers, backups, reader);
        work.Attach(new(node, etcd, local, parts.Control, parts.Others, backups, reader, collector));
        return new(node, parts.Control, parts.Others, parts.Site, backups, collector, CreateCommands, CreateLoop);

        BackupExpiry CreateExpiry() => new(node, etcd, local, parts.Lease, parts.Others.Peers, backups, reader);

        BackupCommands CreateCommands() => new(node, etcd, local, backups, reader, collector, CreateExpiry(), work.Recovery);

        BackupLoop CreateLoop()
        {
            var notes = new StanzaNotes(node, etcd, local, backups, parts.GetDuty<SettingsLoop>);
            var leader = new LeaderBackups(node, etcd, local, parts.Lease, backups, reader, CreateExpiry(), notes);
            return new(node, etcd, local, parts.Lease, backups, notes, leader, work.Recovery);
        }
    }

    public override async Task<IEnumerable<PreflightCheck>> CheckAsync(ClusterScope cluster, ClusterView view, CancellationToken token) =>
        await BackupCheckup.RunAsync(cluster, view, token);

    public override IEnumerable<PreflightCheck> FindObstacles(ClusterView view, string kind, IReadOnlyList<string> nodes) =>
        from node in view.Nodes
        where kind == OperationKinds.Failover && node.Backup?.Recovery == RecoveryPurposes.Restore
        select new PreflightCheck(
            "SideServer", CheckStatus.Warning, $"after the failover, the side server on {node.Name} can no longer replace the cluster",
            "finish the restore first, or repeat its recovery afterwards");
}
