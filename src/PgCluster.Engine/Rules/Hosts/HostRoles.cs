using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Rules;

/// <summary>What the host of a node runs besides PostgreSQL, by the configuration.</summary>
internal sealed record HostRoles(ClusterConfig Config, NodeConfig Node)
{
    /// <summary>The pooler beside the node; null when it has none.</summary>
    public PoolerConfig? Pooler => Config.Poolers.FirstOrDefault(pooler => pooler.Node == Node.Name);

    /// <summary>
    /// The members of etcd by node name. Empty unless every endpoint is on a node: otherwise etcd is not PgCluster's to set up.
    /// </summary>
    public IReadOnlyDictionary<string, Uri> EtcdMembers
    {
        get
        {
            var members = Config.Etcd.Endpoints.Select(endpoint => new Uri(endpoint))
                .Select(url => (Config.Nodes.FirstOrDefault(node => node.Host == url.DnsSafeHost)?.Name, Url: url)).ToList();
            return members.TrueForAll(member => member.Name is not null)
                && members.DistinctBy(member => member.Name).Count() == members.Count
                ? members.ToDictionary(member => member.Name!, member => member.Url)
                : [];
        }
    }

    public bool RunsEtcd => EtcdMembers.ContainsKey(Node.Name);

    /// <summary>The units to enable, in the order of their start.</summary>
    public IReadOnlyList<string> Units =>
    [
        .. RunsEtcd ? ["etcd.service"] : (string[])[],
        .. Pooler is { } pooler ? ["pgbouncer.service", $"pgcluster-proxy@{pooler.Name}.service"] : (string[])[],
        "pgcluster-supervise.service",
    ];
}
