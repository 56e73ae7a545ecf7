namespace PgCluster.Engine.State;

/// <summary>The compare-and-puts on the redirect; whoever comes second finds done what it wanted.</summary>
internal static class RedirectRecord
{
    /// <summary>Puts a redirect into force, announced or not.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/> when another run's redirect stands there.</exception>
    public static async Task<long> ActivateAsync(IClusterStore store, Redirect redirect, CancellationToken cancellationToken)
    {
        var active = (redirect with { State = RedirectState.Active }).ToJson();
        while (true)
        {
            var entry = await store.GetAsync(StoreKeys.Redirect, cancellationToken);
            if (entry?.Value == active)
            {
                return entry.ModRevision;
            }

            if (entry is not null && entry.Value != redirect.Before?.ToJson() && Redirect.FromJson(entry.Value)?.RunId != redirect.RunId)
            {
                throw new PgClusterException(
                    Reason.PlanStale,
                    $"another switchover has announced where clients go: {StoreKeys.Redirect} is not run {redirect.RunId}'s");
            }

            await store.CommitAsync([Unchanged(entry)], [new StoreOperation.Put(StoreKeys.Redirect, active)], cancellationToken);
        }
    }

    /// <summary>
    /// Takes a run's redirect away while it is in that state, and puts back the one before it. False when it was gone, or was not that any
    /// more.
    /// </summary>
    public static async Task<bool> RemoveAsync(IClusterStore store, Guid runId, RedirectState state, CancellationToken cancellationToken)
    {
        while (true)
        {
            var entry = await store.GetAsync(StoreKeys.Redirect, cancellationToken);
            if (entry is null || Redirect.FromJson(entry.Value) is not { } redirect || redirect.RunId != runId || redirect.State != state)
            {
                return false;
            }

            StoreOperation change = redirect.Before is { } before
                ? new StoreOperation.Put(StoreKeys.Redirect, before.ToJson())
                : new StoreOperation.Delete(StoreKeys.Redirect);
            var commit = await store.CommitAsync([Unchanged(entry)], [change], cancellationToken);
            if (commit.Succeeded)
            {
                return true;
            }
        }
    }

    /// <summary>That the redirect is still as it was read.</summary>
    public static StoreCondition Unchanged(StoreEntry? entry) => StoreCondition.Unchanged(StoreKeys.Redirect, entry);
}
