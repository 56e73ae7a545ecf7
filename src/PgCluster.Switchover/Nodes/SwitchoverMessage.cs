namespace PgCluster.Engine.Switchover;

/// <summary>A message in the log through which the participants of a database move coordinate.</summary>
/// <param name="Id">The id of the message. Replies refer to it.</param>
/// <param name="Node">The participant that appended the message.</param>
/// <param name="Type">The type of the message.</param>
/// <param name="AckId">The message that this one replies to; <see cref="Guid.Empty"/> if it is not a reply.</param>
/// <param name="Data">The payload as JSON; null if there is none.</param>
public sealed record SwitchoverMessage(Guid Id, Guid Node, SwitchoverMessageType Type, Guid AckId, string? Data)
{
    /// <summary>The position in the log; 0 before the message is appended.</summary>
    public long Position { get; init; }

    /// <summary>When the message was appended, by the server's clock.</summary>
    public DateTimeOffset At { get; init; }

    /// <summary>Converts the message to the form that Get-PgSwitchoverLog shows.</summary>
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

/// <summary>The type of a <see cref="SwitchoverMessage"/>.</summary>
public enum SwitchoverMessageType
{
    /// <summary>A row that is not a valid message. Like any unexpected message, it cancels the run.</summary>
    Invalid = 0,

    /// <summary>A participant announces itself, when it starts and in reply to a reset.</summary>
    Hello,

    /// <summary>Asks all participants to register again.</summary>
    Reset,

    /// <summary>The coordinator has closed the registration.</summary>
    ResetEnd,

    /// <summary>Starts the run.</summary>
    Execute,

    /// <summary>The target has nearly caught up. Every participant pauses its application.</summary>
    Pause,

    /// <summary>One participant's application is paused.</summary>
    Paused,

    /// <summary>The cutover is committed.</summary>
    Done,

    /// <summary>The coordinator's heartbeat, with its progress.</summary>
    Status,

    /// <summary>A participant has failed. Cancels the run.</summary>
    Error,

    /// <summary>Cancels the run.</summary>
    Cancel,
}

/// <summary>The payload of a hello message: a participant's description of itself.</summary>
public sealed record SwitchoverNodeData
{
    /// <summary>True if the participant can coordinate a run.</summary>
    public required bool CanExec { get; init; }

    /// <summary>The id stored in the participant's current database.</summary>
    public required Guid CurrentDbId { get; init; }

    /// <summary>The id stored in the participant's next database.</summary>
    public required Guid NextDbId { get; init; }

    /// <summary>When the participant started, by its own clock.</summary>
    public required DateTimeOffset StartedAt { get; init; }
}
