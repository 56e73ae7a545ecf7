namespace PgCluster.Client;

/// <summary>Lists, tests and stops a cluster's agents, proxies and observers.</summary>
internal sealed class DaemonClient(ClusterSites sites)
{
    /// <summary>
    /// The daemons of the cluster: those of every machine whose agent, or whose proxy with an address, answers. Silent has an error for
    /// each that does not.
    /// </summary>
    public async Task<(IReadOnlyList<ClusterDaemon> Daemons, IReadOnlyList<PgClusterException> Silent)> ListAsync(
        CancellationToken cancellationToken) =>
        await (await sites.NowAsync(cancellationToken)).Daemons.ListAsync(cancellationToken);

    /// <summary>Starts a daemon's program to see whether it could take over from it; the daemon goes on.</summary>
    public async Task<DaemonRehearsal> RehearseAsync(ClusterDaemon daemon, CancellationToken cancellationToken) =>
        await (await sites.NowAsync(cancellationToken)).Daemons.RehearseAsync(daemon, cancellationToken);

    /// <summary>Lets a daemon end, and returns when it has.</summary>
    /// <param name="daemon">As <see cref="ListAsync"/> had it.</param>
    /// <param name="drain">How long what its clients have begun may go on; null to end it as a SIGTERM does.</param>
    /// <param name="timeout">How long it may take to end after that.</param>
    /// <param name="cancellationToken">Ends the wait; the daemon ends all the same.</param>
    /// <exception cref="PgClusterException">
    /// It was not told, and goes on: <see cref="Reason.PlanStale"/>, <see cref="Reason.NotSupportedHere"/>,
    /// <see cref="Reason.AccessDenied"/>. It was told, and has not ended in time: <see cref="Reason.StepTimeout"/>.
    /// </exception>
    public async Task StopAsync(ClusterDaemon daemon, TimeSpan? drain, TimeSpan timeout, CancellationToken cancellationToken) =>
        await (await sites.NowAsync(cancellationToken)).Daemons.StopAsync(daemon, drain, timeout, cancellationToken);
}
