namespace PgCluster.Engine.Features.Switchover;

/// <summary>
/// Resolves a pending redirect whose client has exited. The move state in the source database decides, because it changes in the same
/// transaction as the last replicated change.
/// </summary>
internal static class RedirectDecider
{
    /// <param name="redirect">The redirect as stored in etcd.</param>
    /// <param name="pointer">The move state in the source database; null when it has none.</param>
    /// <param name="unattended">How long the cluster lock has been free.</param>
    /// <param name="patience">How long the lock must be free before a redirect is withdrawn.</param>
    public static RedirectAction Decide(Redirect redirect, SourcePointer? pointer, TimeSpan unattended, TimeSpan patience)
    {
        // When the source is on another server, the state that was read here is not the source's.
        if (redirect.State != RedirectState.Pending || redirect.PointsOutsideCluster)
        {
            return RedirectAction.None;
        }

        var state = pointer?.RunId == redirect.RunId ? pointer.State : null;
        return state switch
        {
            SourcePointer.UseNextDatabase => RedirectAction.Activate,

            // The cutover can still commit. Withdrawing now would leave the clients on a database that refuses them.
            SourcePointer.InProgress => RedirectAction.None,
            _ => unattended >= patience ? RedirectAction.Withdraw : RedirectAction.None,
        };
    }
}

/// <summary>The action that the primary's agent takes on a pending redirect.</summary>
internal enum RedirectAction
{
    /// <summary>No action: the client of the move continues, or an operator must.</summary>
    None = 0,

    /// <summary>Activate the redirect, because the source has already recorded the cutover.</summary>
    Activate,

    /// <summary>Remove the redirect, because the source stays active and the move was abandoned.</summary>
    Withdraw,
}
