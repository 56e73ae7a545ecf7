namespace PgCluster.Engine.Switchover;

/// <summary>A message of the switchover's log.</summary>
/// <param name="Id">Its own id, which answers refer to.</param>
/// <param name="Node">The participant that appended it.</param>
/// <param name="Type">What it says.</param>
/// <param name="AckId">The message it answers; the nil id when it answers none.</param>
/// <param name="Data">What comes with it, as JSON; null when nothing does.</param>
public sealed record SwitchoverMessage(Guid Id, Guid Node, SwitchoverMessageType Type, Guid AckId, string? Data)
{
    /// <summary>Its place in the log; 0 until it has one.</summary>
    public long Position { get; init; }

    /// <summary>When it was appended, by the server's clock.</summary>
    public DateTimeOffset At { get; init; }

    /// <summary>As a row for people.</summary>
    public SwitchoverLogEntry ToEntry() => new()
    {
        Id = Position,
        At = At,
        Node = Node == Guid.Empty ? null : Node,
        Type = SwitchoverMessageText.NameOf(Type),
        AckId = AckId == Guid.Empty ? null : AckId,
        Data = Data ?? "",
    };
}

/// <summary>What a message of the log says.</summary>
public enum SwitchoverMessageType
{
    /// <summary>A row that cannot be read as a message. Treated as any message out of place: it cancels.</summary>
    Invalid = 0,

    /// <summary>A participant is there: without an answered message when it started, else in answer to a reset.</summary>
    Hello,

    /// <summary>Count the participants anew.</summary>
    Reset,

    /// <summary>The leader has closed the count.</summary>
    ResetEnd,

    /// <summary>Begin.</summary>
    Execute,

    /// <summary>The leader's sync is near enough: everybody pauses the application.</summary>
    Pause,

    /// <summary>One participant's application is paused.</summary>
    Paused,

    /// <summary>The pointer is flipped.</summary>
    Done,

    /// <summary>The leader lives, and what it is doing.</summary>
    Status,

    /// <summary>Somebody failed; ends the run.</summary>
    Error,

    /// <summary>Ends the run.</summary>
    Cancel,
}

/// <summary>What a participant says of itself in a hello.</summary>
public sealed record SwitchoverNodeData
{
    /// <summary>True when it could lead.</summary>
    public required bool CanExec { get; init; }

    /// <summary>The id that stands inside the database it takes for the current one.</summary>
    public required Guid CurrentDbId { get; init; }

    /// <summary>The id that stands inside the database it takes for the next one.</summary>
    public required Guid NextDbId { get; init; }

    /// <summary>When it started, by its clock.</summary>
    public required DateTimeOffset StartedAt { get; init; }
}
