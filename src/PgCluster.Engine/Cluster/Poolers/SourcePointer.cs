namespace PgCluster.Engine.Cluster;

/// <summary>The move state in a source database, which says whether that database is still active.</summary>
/// <param name="State">The value of current_state.</param>
/// <param name="RunId">The database move that wrote it; null when none did.</param>
internal sealed record SourcePointer(string State, Guid? RunId)
{
    /// <summary>A database move is copying rows and replicating changes.</summary>
    public const string InProgress = "in_progress";

    /// <summary>The target is active, and this database refuses writes.</summary>
    public const string UseNextDatabase = "use_next_db";
}
