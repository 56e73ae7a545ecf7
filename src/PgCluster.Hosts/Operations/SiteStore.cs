using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>What a move to a site requires of etcd, in a cluster without a witness.</summary>
/// <param name="Folder">The cluster directory, or an exported credential.</param>
/// <param name="StoreSite">The site that has a quorum of etcd now; null if neither has.</param>
internal sealed record SiteStore(string Folder, string Site, string? StoreSite, int Nodes)
{
    /// <summary>True if the folder is the cluster directory, without which the members cannot be changed online.</summary>
    public bool CanFollow { get; private init; }

    /// <summary>True if the members must move after a planned move.</summary>
    public bool MustFollow => StoreSite != Site && Nodes > 1;

    /// <summary>Null if the move does not concern etcd, or if the configuration file is in neither kind of folder.</summary>
    public static SiteStore? Find(string? configFile, string? site, TimeProvider time) =>
        site is not null && Path.GetFileName(configFile) == "cluster.toml"
        && new ClusterFolder(HostRequest.FolderOf(configFile), time) is var folder && (folder.IsManaged || folder.IsCredential)
        && folder.Config is var config && EtcdPlacement.FollowsActiveSite(config) && config.SiteNamed(site) is var named
            ? new(folder.Path, named, config.StoreSite, config.AtSite(named).Nodes.Count) { CanFollow = folder.IsManaged }
            : null;

    /// <summary>True if a forced move is refused because etcd is lost, or because its replacement was interrupted.</summary>
    public bool MustBeReplaced(OperationPlan failover) => StoreSite is not null && failover.Checks.Any(
        check => check.Status == CheckStatus.Failed
            && (StoreSite == Site ? check is { Name: StoreChecks.Epoch, Node: not null } : check.Name == "StoreQuorum"));
}
