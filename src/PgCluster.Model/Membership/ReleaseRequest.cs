namespace PgCluster;

/// <summary>The options for releasing a cluster, so that another manager can take it over.</summary>
public sealed record ReleaseRequest
{
    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}
