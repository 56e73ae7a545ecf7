using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Unit.Sites;

internal static class SiteSamples
{
    /// <summary>A host's first letter is its site: a for main, and w for a witness at a third place.</summary>
    public static ClusterConfig ClusterOf(string hosts, string etcd = "a1") => new()
    {
        Name = "shop",
        Synchronous = new() { Mode = SynchronousMode.Availability },
        Etcd = new() { Endpoints = [.. etcd.Split(' ').Select(host => $"https://{host}:2379")] },
        Witnesses = [.. hosts.Split(' ').Where(name => name[0] == 'w').Select(name => new WitnessConfig(name, name))],
        Nodes =
        [
            .. hosts.Split(' ').Where(name => name[0] != 'w').Select(name => new NodeConfig
            {
                Name = name, Host = name, Agent = new(name, 8432), Http = new(name, 8433), Site = name[0] == 'a' ? "main" : name[..1],
            }),
        ],
    };
}
