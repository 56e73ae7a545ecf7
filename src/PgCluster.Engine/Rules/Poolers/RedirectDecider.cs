using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// The rule for a redirect that its client left behind. The pointer in the source database decides, because it flips in the same
/// transaction as the last change that was brought over.
/// </summary>
internal static class RedirectDecider
{
    /// <summary>What to do about <paramref name="redirect"/>.</summary>
    /// <param name="redirect">The redirect as it stands.</param>
    /// <param name="pointer">What the source database says; null when it knows of no switchover.</param>
    /// <param name="unattended">How long nobody has held the cluster's lock.</param>
    /// <param name="patience">How long that has to be before a redirect is withdrawn.</param>
    public static RedirectAction Decide(Redirect redirect, SourcePointer? pointer, TimeSpan unattended, TimeSpan patience)
    {
        // The pointer of a source on another server is not the one that was read here.
        if (redirect.State != RedirectState.Pending || redirect.LeadsAway)
        {
            return RedirectAction.None;
        }

        var state = pointer?.RunId == redirect.RunId ? pointer.State : null;
        return state switch
        {
            SourcePointer.UseNextDatabase => RedirectAction.Activate,

            // Still able to flip: withdrawn now, its clients would be left with a database that refuses them.
            SourcePointer.InProgress => RedirectAction.None,
            _ => unattended >= patience ? RedirectAction.Withdraw : RedirectAction.None,
        };
    }
}

/// <summary>What the primary's agent does about a redirect that is pending.</summary>
internal enum RedirectAction
{
    /// <summary>Nothing: its client goes on with it, or a person has to.</summary>
    None = 0,

    /// <summary>Put it into force: the source database points away already.</summary>
    Activate,

    /// <summary>Take it away: the source database stays in charge and nobody works on it any more.</summary>
    Withdraw,
}

/// <summary>The pointer in a source database that says whether it is still the one in charge.</summary>
/// <param name="State">current_state as it is written there.</param>
/// <param name="RunId">The switchover that wrote it; null when none did.</param>
internal sealed record SourcePointer(string State, Guid? RunId)
{
    /// <summary>A switchover copies and follows.</summary>
    public const string InProgress = "in_progress";

    /// <summary>The other database is in charge; this one refuses.</summary>
    public const string UseNextDatabase = "use_next_db";
}
