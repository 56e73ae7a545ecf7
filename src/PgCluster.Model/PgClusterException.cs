namespace PgCluster;

/// <summary>The one exception of this product: a reason that code can act on, and a message that a person can.</summary>
public sealed class PgClusterException : Exception
{
    /// <summary>Makes an error with its reason.</summary>
    /// <param name="reason">What code decides by.</param>
    /// <param name="message">What is wrong and with what; never a secret.</param>
    /// <param name="inner">What caused it, if anything did.</param>
    public PgClusterException(Reason reason, string message, Exception? inner = null)
        : base(VisibleText.Of(message), inner) => Reason = reason;

    /// <summary>What code decides by.</summary>
    public Reason Reason { get; }

    /// <summary>The node, pooler, file or option concerned; null when it is the cluster as a whole.</summary>
    public string? Target { get; init; }

    /// <summary>
    /// What to do in this case; null when the usual advice for its reason holds. An error that wraps one with the same reason has that
    /// error's remedy, unless it is given its own.
    /// </summary>
    public string? Remedy
    {
        get => field ?? (InnerException is PgClusterException cause && cause.Reason == Reason ? cause.Remedy : null);
        init;
    }

    /// <summary>The report of the operation that failed; null when none had started.</summary>
    public OperationReport? Report { get; init; }

    /// <summary>
    /// True when a step that is the point of no return failed without passing it, so the earlier steps can be undone. No reason implies
    /// this: only the step knows it.
    /// </summary>
    internal bool IsUndoSafe { get; init; }

    /// <summary>The same error with <see cref="IsUndoSafe"/>.</summary>
    internal PgClusterException AsUndoSafe() => new(Reason, Message, this) { Target = Target, IsUndoSafe = true };
}
