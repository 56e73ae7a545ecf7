namespace PgCluster.Engine.Cluster;

/// <summary>Notices that the cluster's nodes have changed, for whoever does not look at the store anyway.</summary>
internal static class MemberWatch
{
    /// <summary>
    /// Returns when they are not those of <paramref name="membership"/> any more. A store that does not answer is asked again.
    /// </summary>
    /// <param name="membership">The nodes the caller works by.</param>
    /// <param name="interval">How often to look.</param>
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
                // Whoever needs the store says so; the nodes stay what they are meanwhile.
            }

            await Task.Delay(interval, time, cancellationToken);
        }
    }
}
