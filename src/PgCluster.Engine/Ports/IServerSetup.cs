using PgCluster.Engine.Node;

namespace PgCluster.Engine.Ports;

/// <summary>Creates the first server of a cluster, surveys an existing one, or releases it.</summary>
internal interface IServerSetup
{
    /// <summary>
    /// Runs initdb next to the empty data directory, sets the SQL roles' passwords and writes the configuration. Returns the system
    /// identifier. Leftovers of an earlier attempt are removed first, and a failure leaves nothing behind.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/> when the data directory is not empty.</exception>
    Task<string> MakeNewAsync(NewServerOrder order, CancellationToken cancellationToken);

    /// <summary>
    /// Moves the directory created for this operation to the data directory, which must still be empty. Does not start the server.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/>: the directory was not moved.</exception>
    Task PlaceNewAsync(string operation, CancellationToken cancellationToken);

    /// <summary>Removes the directory created for this operation, if it has not been moved. Returns false if there is none.</summary>
    Task<bool> DiscardNewAsync(string operation, CancellationToken cancellationToken);

    /// <summary>Collects the facts that an adoption needs about this server and its connections to <paramref name="others"/>.</summary>
    /// <param name="others">The servers of the other nodes.</param>
    Task<NodeSurvey> SurveyAsync(IReadOnlyList<UpstreamAddress> others, CancellationToken cancellationToken);

    /// <summary>
    /// Moves the settings that the agent has written to the end of postgresql.conf, where they do not overrule another manager, and
    /// reloads. Those that name the agents' slots are removed. It does nothing the second time.
    /// </summary>
    Task ReleaseAsync(CancellationToken cancellationToken);
}
