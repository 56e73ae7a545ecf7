namespace PgCluster;

/// <summary>The options of a rolling restart.</summary>
public sealed record RestartRequest
{
    /// <summary>The nodes to restart; null for all.</summary>
    public IReadOnlyList<string>? Nodes { get; init; }

    /// <summary>True to restart only nodes with settings that are pending a restart.</summary>
    public bool PendingOnly { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}
