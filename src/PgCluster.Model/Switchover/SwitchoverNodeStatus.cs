namespace PgCluster;

/// <summary>A participant of a database move, or a connected application that does not participate.</summary>
public sealed record SwitchoverNodeStatus
{
    /// <summary>The participant's id; unknown-NAME for connections whose application_name belongs to no participant.</summary>
    public required string Id { get; init; }

    /// <summary>True when the participant can run the move.</summary>
    public bool CanExec { get; init; }

    /// <summary>True when the participant is the leader of the move.</summary>
    public bool IsLeader { get; init; }

    /// <summary>Seconds since the participant started; null when it did not respond to the last reset.</summary>
    public double? UptimeSeconds { get; init; }

    /// <summary>The error in the participant's configuration; null when there is none.</summary>
    public string? ConfigError { get; init; }

    /// <summary>The connections to both databases, grouped by application_name.</summary>
    public IReadOnlyList<SwitchoverConnectionCount> Connections { get; init => field = ValueList.Of(value); } =
        ValueList.Empty<SwitchoverConnectionCount>();

    /// <inheritdoc/>
    public override string ToString() => Id;
}

/// <summary>Connections of one application_name to one of the two databases.</summary>
public sealed record SwitchoverConnectionCount
{
    /// <summary>The application_name as the server shows it.</summary>
    public required string Name { get; init; }

    /// <summary>The application's version, parsed from the name; empty when the name has none.</summary>
    public string Version { get; init; } = "";

    /// <summary>
    /// The connection type, parsed from the name: A (participant) or B (application) on the current database, C or D on the next one. Empty
    /// when the name has none.
    /// </summary>
    public string Type { get; init; } = "";

    /// <summary>True for connections to the next database.</summary>
    public required bool IsNext { get; init; }

    /// <summary>The number of connections.</summary>
    public required int Count { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Name}: {Count}";
}
