namespace PgCluster;

/// <summary>The exception for all PgCluster errors, with a reason code for programs and a message for users.</summary>
public sealed class PgClusterException : Exception
{
    /// <summary>Creates an error with a reason code.</summary>
    /// <param name="reason">The reason code.</param>
    /// <param name="message">The description of the error. It must not contain a secret.</param>
    /// <param name="inner">The underlying exception, if any.</param>
    public PgClusterException(Reason reason, string message, Exception? inner = null)
        : base(VisibleText.Of(message), inner) => Reason = reason;

    /// <summary>The reason code. Programs should test this instead of the message.</summary>
    public Reason Reason { get; }

    /// <summary>The node, pooler, file or option concerned; null for the whole cluster.</summary>
    public string? Target { get; init; }

    /// <summary>
    /// The recommended action; null when the default for the reason applies. Unless it is set, it is inherited from an inner exception with
    /// the same reason.
    /// </summary>
    public string? Remedy
    {
        get => field ?? (InnerException is PgClusterException cause && cause.Reason == Reason ? cause.Remedy : null);
        init;
    }

    /// <summary>PostgreSQL's error code, such as 23505, if a statement has failed; otherwise null.</summary>
    public string? SqlState => InnerException switch
    {
        System.Data.Common.DbException database => database.SqlState,
        PgClusterException cause => cause.SqlState,
        _ => null,
    };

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
