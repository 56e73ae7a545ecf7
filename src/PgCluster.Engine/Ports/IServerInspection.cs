using PgCluster.Engine.Access;

namespace PgCluster.Engine.Ports;

/// <summary>Facts about the local server that are too expensive for the regular probe.</summary>
internal interface IServerInspection
{
    /// <summary>Uses the databases as an application would, and reads the logins of the connected sessions.</summary>
    /// <param name="hosts">The hosts to resolve, in addition to those in pg_hba.conf.</param>
    Task<ServingSurvey> TryServingAsync(TrialScope scope, string[] hosts, CancellationToken cancellationToken);

    /// <summary>Searches every database for unlogged tables.</summary>
    Task<UnloggedTables> GetUnloggedTablesAsync(CancellationToken cancellationToken);

    /// <summary>Checks the configuration files and the free disk space, and tries to connect to other servers. Changes nothing.</summary>
    /// <param name="upstreams">The servers that this one may have to stream from, in the order in which they are tried.</param>
    Task<NodeInspection> InspectServerAsync(IReadOnlyList<UpstreamAddress> upstreams, CancellationToken cancellationToken);
}
