namespace PgCluster.Handoff;

/// <summary>An error of a handoff. Use <see cref="Error"/>, not the message, to decide how to react.</summary>
public sealed class HandoffException : Exception
{
    /// <summary>Creates the exception.</summary>
    /// <param name="error">The error code.</param>
    /// <param name="message">The description of the error.</param>
    /// <param name="inner">The cause, if there is one.</param>
    public HandoffException(HandoffError error, string message, Exception? inner = null)
        : base(message, inner) => Error = error;

    /// <summary>The error code.</summary>
    public HandoffError Error { get; }

    /// <summary>True if the same call may succeed when it is retried.</summary>
    public bool IsTransient => Error == HandoffError.UpgradeInProgress;
}

/// <summary>The error codes of <see cref="HandoffException"/>.</summary>
public enum HandoffError
{
    /// <summary>The coordination directory does not exist, is not writable, or contains an invalid file.</summary>
    DirectoryUnusable,

    /// <summary>A running process has the same id.</summary>
    IdInUse,

    /// <summary>The other process runs neither as the same user nor as root.</summary>
    NotTrusted,

    /// <summary>The two processes have no protocol version in common, or one of them violated the protocol.</summary>
    Protocol,

    /// <summary>The owner refused the handoff.</summary>
    Refused,

    /// <summary>The successor rejected the application state, or the owner could not provide it.</summary>
    StateRefused,

    /// <summary>The owner exited, was stopped or timed out before it stepped down.</summary>
    OwnerLost,

    /// <summary>The call is not valid in the current <see cref="HandoffState"/>.</summary>
    InvalidState,

    /// <summary>A handoff is in progress. If it fails, the call can be retried.</summary>
    UpgradeInProgress,

    /// <summary>A successor has taken over.</summary>
    UpgradeCompleted,

    /// <summary>The process was stopped.</summary>
    Stopped,

    /// <summary>No descriptor has this id.</summary>
    NotFound,

    /// <summary>The descriptor with this id is of another kind.</summary>
    WrongKind,

    /// <summary>A system call failed. The message gives the cause.</summary>
    System,
}
