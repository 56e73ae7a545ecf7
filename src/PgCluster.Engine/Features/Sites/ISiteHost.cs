namespace PgCluster.Engine.Features.Sites;

/// <summary>A daemon's files and process, for a cluster whose etcd is at one of two sites.</summary>
internal interface ISiteHost
{
    /// <exception cref="PgClusterException">The file could not be written.</exception>
    Task SaveAsync(StoreCopy copy, CancellationToken cancellationToken);

    /// <summary>Remembers the location, and restarts the daemon, so that no lease or revision of the old etcd survives.</summary>
    /// <exception cref="PgClusterException">The file could not be written.</exception>
    void MoveTo(StoreLocation location);
}
