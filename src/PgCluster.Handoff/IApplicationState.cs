namespace PgCluster.Handoff;

/// <summary>
/// Transfers application state in a handoff, such as leases and work in progress. The library treats the state as opaque, and calls one
/// method at a time. An implementation must not call its own <see cref="ProcessHandoff"/>.
/// </summary>
public interface IApplicationState
{
    /// <summary>
    /// Called in the owner to capture the state. After the call with <see cref="StateMoment.Final"/>, the application must not change its
    /// state until <see cref="ProcessHandoff.UpgradeComplete"/> completes or <see cref="ResumeAsync"/> is called.
    /// </summary>
    /// <param name="moment">Which of the two calls of a handoff this is.</param>
    /// <param name="successor">The process that requested the handoff.</param>
    /// <param name="cancellationToken">Cancelled when the handoff is stopped or times out.</param>
    /// <exception cref="HandoffRefusedException">Throw it to refuse the handoff.</exception>
    ValueTask<StateSnapshot> CaptureAsync(StateMoment moment, HandoffPeer successor, CancellationToken cancellationToken);

    /// <summary>
    /// Called in the owner when the handoff fails after the final state was captured. The application continues its work.
    /// </summary>
    ValueTask ResumeAsync();

    /// <summary>
    /// Called in the successor to validate and store the owner's state. Do not act on the state before
    /// <see cref="ProcessHandoff.ReadyAsync"/> returns, because the owner is still working. Not called if there is no owner.
    /// </summary>
    /// <param name="snapshot">The state; null if the owner has none, or uses a protocol version without state.</param>
    /// <param name="moment">Which of the two calls of a handoff this is.</param>
    /// <param name="owner">The process that sent the state.</param>
    /// <param name="cancellationToken">Cancelled when the handoff is cancelled.</param>
    /// <exception cref="HandoffRefusedException">Throw it to refuse the state. The old process remains the owner.</exception>
    ValueTask AdoptAsync(StateSnapshot? snapshot, StateMoment moment, HandoffPeer owner, CancellationToken cancellationToken);
}

/// <summary>Application state, in a format that the application defines.</summary>
/// <param name="Version">The version of the format, from which a successor decides whether it can read the content.</param>
/// <param name="Content">The state; at most <see cref="MaxBytes"/> bytes.</param>
public sealed record StateSnapshot(int Version, ReadOnlyMemory<byte> Content)
{
    /// <summary>The maximum size of the content, in bytes.</summary>
    public const int MaxBytes = 8 * 1024 * 1024;
}

/// <summary>The two points of a handoff at which the state is sent to the successor.</summary>
public enum StateMoment
{
    /// <summary>
    /// Before the descriptors are sent. A successor that cannot use the state can refuse before it has done any work.
    /// </summary>
    Preview,

    /// <summary>
    /// When the successor is ready. The successor continues from this state, so the owner must not change it until the handoff is decided.
    /// </summary>
    Final,
}

/// <summary>The process at the other end of a handoff.</summary>
/// <param name="Id">The process's id in the coordination directory.</param>
/// <param name="ProcessId">Its PID; 0 if it runs in another PID namespace.</param>
/// <param name="ApplicationVersion">Its application version; null if it reports none.</param>
/// <param name="ProtocolVersion">The protocol version that the two processes use.</param>
public sealed record HandoffPeer(string Id, int ProcessId, string? ApplicationVersion, uint ProtocolVersion);

/// <summary>
/// Thrown by an <see cref="IApplicationState"/> in either process to refuse a handoff. The old process remains the owner.
/// </summary>
public sealed class HandoffRefusedException : Exception
{
    /// <summary>Creates the exception.</summary>
    /// <param name="reason">The reason, which both processes log.</param>
    public HandoffRefusedException(string reason)
        : base(reason)
    {
    }
}
