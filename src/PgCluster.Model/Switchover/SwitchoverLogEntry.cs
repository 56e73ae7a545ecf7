namespace PgCluster;

/// <summary>One row of the message log of a database move.</summary>
public sealed record SwitchoverLogEntry
{
    /// <summary>The row's position, counted from 1 without gaps.</summary>
    public required long Id { get; init; }

    /// <summary>When it was appended, by the server's clock.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>The participant that appended it; null when the row cannot be read.</summary>
    public Guid? Node { get; init; }

    /// <summary>
    /// The message type: hello, reset, reset-end, execute, pause, paused, done, status, error or cancel; invalid for an unreadable row.
    /// </summary>
    public required string Type { get; init; }

    /// <summary>The id of the message that this one acknowledges; null when there is none.</summary>
    public Guid? AckId { get; init; }

    /// <summary>The payload as JSON; empty when there is none.</summary>
    public string Data { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => $"{Id} {Type}";
}
