namespace PgCluster.Engine.Features.Sites;

/// <summary>Which etcd a process uses. Agents report it, and a daemon remembers one that is newer than that of its file.</summary>
internal sealed record StoreLocation(int Epoch, IReadOnlyList<string> Endpoints) : IJsonRecord
{
    public static StoreLocation Of(ClusterConfig config) => new(config.Etcd.Epoch, [.. config.Etcd.Endpoints]);

    /// <summary>The configuration with the newer of the two locations.</summary>
    public ClusterConfig ApplyTo(ClusterConfig config) =>
        Epoch > config.Etcd.Epoch ? config with { Etcd = config.Etcd with { Epoch = Epoch, Endpoints = [.. Endpoints] } } : config;
}
