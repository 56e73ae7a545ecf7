namespace PgCluster.Engine.Replication;

/// <summary>What the holder of the lock lets an agent do to its node: no more than the plan that a person has seen.</summary>
/// <param name="Planned">What the plan came to: what needs more than that is refused.</param>
/// <param name="DiscardedBytes">Most WAL that may be discarded; null when nobody could say.</param>
/// <param name="KeepCopy">Keep what is discarded.</param>
internal sealed record RejoinOrder(RepairMethod Request, RejoinMethod Planned, long? DiscardedBytes, bool KeepCopy)
{
    /// <summary>
    /// What was asked for, as the policy has it. A person who asks outranks [rejoin], which is about what agents do unasked.
    /// </summary>
    public RejoinOptions Options => OptionsOf(Request, KeepCopy);

    /// <summary>True when a new copy may follow a rewind that did not help.</summary>
    public bool MayClone => Request is RepairMethod.Auto or RepairMethod.Clone;

    /// <summary>The options of a request.</summary>
    public static RejoinOptions OptionsOf(RepairMethod request, bool keepCopy) => new()
    {
        AllowRewind = request is RepairMethod.Auto or RepairMethod.Rewind,
        AllowClone = request is RepairMethod.Auto or RepairMethod.Clone,
        CloneAnyway = request == RepairMethod.Clone,
        KeepCopy = keepCopy,
    };

    /// <summary>Why this plan is more than what was ordered; null when it is not.</summary>
    public string? Against(RejoinPlan plan) =>
        plan.Method == RejoinMethod.Impossible ? plan.Why
            : plan.Method > Planned ? $"the node now needs method {plan.Method}, but {Planned} was planned: {plan.Why}"
            : DiscardedBytes is { } most && plan.DiscardedBytes is { } bytes && bytes > most
                ? FormattableString.Invariant($"{bytes} bytes of WAL would now be discarded, but only {most} were planned: {plan.Why}")
            : null;
}

/// <summary>What a node's agent found when it was asked how its node could come back.</summary>
/// <param name="Situation">What <see cref="RejoinRule"/> decides by.</param>
/// <param name="CopyBytes">Bytes that a new copy would bring over; null when the upstream did not say.</param>
internal sealed record RejoinInspection(RejoinSituation Situation, long? CopyBytes);

/// <summary>How a node was brought back.</summary>
/// <param name="Method">What was done in the end: a rewind that did not help may have become a new copy.</param>
/// <param name="KeptDirectory">Where what was discarded lies now; null when nothing was kept.</param>
internal sealed record RejoinOutcome(RejoinMethod Method, string? KeptDirectory);
