namespace PgCluster.Engine.Cluster;

/// <summary>Detects membership changes for processes that do not otherwise poll etcd.</summary>
internal static class MemberWatch
{
    /// <summary>Returns when <paramref name="membership"/> is outdated. Failed reads are retried.</summary>
    /// <param name="interval">The polling interval.</param>
    public static async Task WaitForChangeAsync(
        IClusterStore store, ClusterMembership membership, TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                if (!membership.IsCurrent(await Members.ReadAsync(store, cancellationToken)))
                {
                    return;
                }
            }
            catch (PgClusterException)
            {
                // Other users of etcd report the error. The known members stay in effect.
            }

            await Task.Delay(interval, time, cancellationToken);
        }
    }
}
