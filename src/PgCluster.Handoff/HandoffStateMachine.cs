namespace PgCluster.Handoff;

/// <summary>Which state follows on which event. One owner or none: nothing that comes late makes a second one.</summary>
public static class HandoffStateMachine
{
    /// <summary>Judges an event.</summary>
    /// <param name="state">The state the process is in.</param>
    /// <param name="happened">What happens to it.</param>
    public static HandoffTransition Next(HandoffState state, HandoffEvent happened) => (state, happened) switch
    {
        (HandoffState.CheckingOwner, HandoffEvent.Ready) => To(HandoffState.Owner),
        (HandoffState.Owner, HandoffEvent.Request) => To(HandoffState.Transferring),
        (HandoffState.Transferring, HandoffEvent.TransferFailed) => To(HandoffState.Owner),
        (HandoffState.Transferring, HandoffEvent.TransferSucceeded) => new(HandoffState.Draining, Accepted: true, Completes: true),

        // Whoever drains or was stopped has signalled its end already.
        (HandoffState.Draining or HandoffState.Stopped, HandoffEvent.Stop) => To(HandoffState.Stopped),
        (_, HandoffEvent.Stop) => new(HandoffState.Stopped, Accepted: true, Completes: true),
        _ => new(state, Accepted: false, Completes: false),
    };

    /// <summary>Whether descriptors can be registered and removed in a state.</summary>
    internal static StoreLock LockIn(HandoffState state) => state switch
    {
        HandoffState.Transferring => StoreLock.InProgress,
        HandoffState.Draining => StoreLock.Completed,
        HandoffState.Stopped => StoreLock.Stopped,
        _ => StoreLock.Open,
    };

    private static HandoffTransition To(HandoffState state) => new(state, Accepted: true, Completes: false);
}

/// <summary>What a process is in the handoff.</summary>
public enum HandoffState
{
    /// <summary>Started, but not the owner: there was none, or it has taken over descriptors and is not ready yet.</summary>
    CheckingOwner,

    /// <summary>It owns the descriptors, and gives them to whoever asks.</summary>
    Owner,

    /// <summary>It is still the owner, while a successor takes over.</summary>
    Transferring,

    /// <summary>A successor has taken over: what is left is to finish the work at hand and to end.</summary>
    Draining,

    /// <summary>It was stopped, or its takeover failed.</summary>
    Stopped,
}

/// <summary>What can happen to a process in the handoff.</summary>
public enum HandoffEvent
{
    /// <summary>Another process asks to take over.</summary>
    Request,

    /// <summary>This process says that it is ready to be the owner.</summary>
    Ready,

    /// <summary>The successor has said the last word that makes it the owner.</summary>
    TransferSucceeded,

    /// <summary>The successor died, refused, was too slow, or could not be served.</summary>
    TransferFailed,

    /// <summary>This process is to take no more part.</summary>
    Stop,
}

/// <summary>What an event does to a process.</summary>
/// <param name="State">Its state from here on.</param>
/// <param name="Accepted">
/// False when nothing comes of the event: a request is refused, a <see cref="HandoffEvent.Ready"/> is an error, the end of a transfer comes
/// too late.
/// </param>
/// <param name="Completes">True when its part ends here, which is signalled once in a process's life.</param>
public readonly record struct HandoffTransition(HandoffState State, bool Accepted, bool Completes);
