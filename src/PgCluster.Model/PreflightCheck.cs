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
