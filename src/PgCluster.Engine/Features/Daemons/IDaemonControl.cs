namespace PgCluster.Engine.Features.Daemons;

/// <summary>Lists and controls the daemons of one machine.</summary>
internal interface IDaemonControl
{
    /// <summary>Lists the cluster's daemons on that machine, including the latest successors that failed to start.</summary>
    Task<IReadOnlyList<ClusterDaemon>> ListAsync(CancellationToken cancellationToken);

    /// <summary>Sends an order to a daemon. The daemon has started to execute it when this returns.</summary>
    /// <param name="daemon">The daemon, as returned by <see cref="ListAsync"/>.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PlanStale"/>: the process has exited or is busy. <see cref="Reason.NotSupportedHere"/>: it cannot be handed off,
    /// or a service manager would restart it. <see cref="Reason.AccessDenied"/>: it belongs to another user.
    /// </exception>
    Task OrderAsync(ClusterDaemon daemon, DaemonOrder order, CancellationToken cancellationToken);
}
