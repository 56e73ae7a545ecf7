namespace PgCluster.Engine.Ports;

/// <summary>The settings that the agent writes for the local server.</summary>
internal interface IServerSettings
{
    /// <summary>Sets synchronous_standby_names and verifies the reload. An empty value disables synchronous replication.</summary>
    Task SetSynchronousStandbysAsync(string value, CancellationToken cancellationToken);

    /// <summary>Writes settings to postgresql.auto.conf, which wins over postgresql.conf, and reads them back after a reload.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>: a key is not in <see cref="Engine.Node.AgentSettings"/>.
    /// </exception>
    Task SetAsync(IReadOnlyDictionary<string, string> settings, CancellationToken cancellationToken);
}
