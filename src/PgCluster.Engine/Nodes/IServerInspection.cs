namespace PgCluster.Engine.Nodes;

/// <summary>Facts about the local server that are too expensive for the regular probe.</summary>
internal interface IServerInspection
{
    /// <summary>Unlogged tables and sequences that are not empty, of every database: DATABASE.SCHEMA.NAME. A failover empties them, for they are on the primary only.</summary>
    Task<IReadOnlyList<string>> GetUnloggedTablesAsync(CancellationToken cancellationToken);
}
