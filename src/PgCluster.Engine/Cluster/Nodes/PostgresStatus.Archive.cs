namespace PgCluster.Engine.Cluster;

internal sealed partial record PostgresStatus
{
    /// <summary>Null when archive_mode is off, the server does not answer, or its agent is too old to report it.</summary>
    public ArchiveState? Archive { get; init; }
}
