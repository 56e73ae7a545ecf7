namespace PgCluster;

/// <summary>The result of one check.</summary>
/// <param name="Name">The stable name of the check, without spaces.</param>
/// <param name="Status">The result.</param>
/// <param name="Evidence">The finding.</param>
/// <param name="Remedy">The recommended action; empty when the check passed.</param>
/// <param name="Reason">The reason code of the error when this check refuses an operation.</param>
public sealed record PreflightCheck(
    string Name, CheckStatus Status, string Evidence, string Remedy = "", Reason Reason = Reason.PreflightFailed)
{
    /// <summary>The name of the check whose evidence is Pacemaker's prediction (crm_simulate).</summary>
    public const string PacemakerWouldDo = "PacemakerWouldDo";

    /// <summary>The node that has the problem; null if the result is not attributed to one node.</summary>
    public string? Node { get; init; }

    /// <summary>The name of the check that reports the root cause of this problem; null if this result is a root cause.</summary>
    public string? CausedBy { get; init; }

    /// <summary>The complete list of the tables, roles, slots or sessions of which <see cref="Evidence"/> may name only some.</summary>
    public IReadOnlyList<string> Objects { get; init => field = ValueList.Of(value ?? []); } = ValueList.Empty<string>();

    /// <inheritdoc/>
    public override string ToString() => $"{Status}: {Evidence} (check {Name})";
}

/// <summary>The status of a check.</summary>
public enum CheckStatus
{
    /// <summary>The check found no problem.</summary>
    Passed = 0,

    /// <summary>The check found a problem that does not prevent the operation.</summary>
    Warning,

    /// <summary>The check found a problem that prevents the operation.</summary>
    Failed,
}
