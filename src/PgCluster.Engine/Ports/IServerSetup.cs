using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>Creates the first server of a cluster, or surveys an existing one.</summary>
internal interface IServerSetup
{
    /// <summary>
    /// Runs initdb beside the empty data directory, gives the roles of this server their passwords and writes its configuration. Returns
    /// the system identifier. What a try before left beside it is removed first; nothing of this one is left when it fails.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/> when the data directory is not empty.</exception>
    Task<string> MakeNewAsync(NewServerOrder order, CancellationToken cancellationToken);

    /// <summary>
    /// Moves what was made for that operation to the place of the data directory, which has to be empty still; does not start it.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/>: it is not in place.</exception>
    Task PlaceNewAsync(string operation, CancellationToken cancellationToken);

    /// <summary>Removes what was made for that operation and is not in place. False when nothing is there.</summary>
    Task<bool> DiscardNewAsync(string operation, CancellationToken cancellationToken);

    /// <summary>
    /// Everything that is asked of this server, and of its way to <paramref name="others"/>, before the cluster is taken under management.
    /// </summary>
    /// <param name="others">The servers of the other nodes.</param>
    Task<NodeSurvey> SurveyAsync(IReadOnlyList<UpstreamAddress> others, CancellationToken cancellationToken);
}
