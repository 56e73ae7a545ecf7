namespace PgCluster.Switchover;

/// <summary>Removes what a run has put into the two databases: of one that was given up, and of one that is complete.</summary>
internal sealed class MoveCleanup(Direction way, SwitchoverLimits limits, TimeProvider time)
{
    private SwitchoverDatabases Databases => way.Databases;

    /// <summary>Removes what an interrupted run has left on both sides.</summary>
    internal Task AbandonAsync(SwitchoverStateRow source, CancellationToken cancellationToken) =>
        CleanUpAsync(token => RemoveRunAsync(source, token), cancellationToken);

    /// <summary>Ends the way back of the run that took this direction, and removes all that the gate and the status do not need.</summary>
    /// <param name="left">The state of the source, which that run has left.</param>
    internal Task CompleteAsync(SwitchoverStateRow left, SwitchoverDefinition definition, CancellationToken cancellationToken) =>
        CleanUpAsync(async token =>
        {
            // A target that takes part in a later move was completed before, and what is in it belongs to that move.
            if (await way.ReadTargetAsync(token).ConfigureAwait(false) is not { WasLeft: false } target || target.RunId != left.RunId)
            {
                return;
            }

            var engine = way.NewEngine(
                definition.Engine, new SwitchoverCatalog([], []), definition.Options, RunLinks.Of(left.RunId!.Value, way.IsHome));
            await using var engineGuard = engine.ConfigureAwait(false);
            await engine.AbandonAsync(token).ConfigureAwait(false);
            await Sql.OnAsync(Databases.Target, async inCharge =>
            {
                await ApplicationSubscriptions.EnableAsync(inCharge, token).ConfigureAwait(false);
                await RefusalTriggers.RemoveAsync(inCharge, time, token).ConfigureAwait(false);
                await SwitchoverObjects.DropWorkTablesAsync(inCharge, token).ConfigureAwait(false);

                // For a move that an earlier version has made.
                await SwitchoverObjects.ShareAsync(inCharge, token).ConfigureAwait(false);
            }, token).ConfigureAwait(false);
            await Sql.OnAsync(Databases.Source, async old =>
            {
                await Seal.RemoveAsync(old, time, token).ConfigureAwait(false);
                await Sql.ExecuteAsync(old, $"BEGIN; SET LOCAL {SwitchoverSession.ApplyingSetting} = 'on'", token).ConfigureAwait(false);
                await ReplicaTriggers.RestoreAsync(old, token).ConfigureAwait(false);
                await EventTriggers.RestoreAsync(old, token).ConfigureAwait(false);
                await SwitchoverObjects.DropWorkTablesAsync(old, token).ConfigureAwait(false);
                await Sql.ExecuteAsync(old, "COMMIT", token).ConfigureAwait(false);
            }, token).ConfigureAwait(false);
        }, cancellationToken);

    /// <summary>Cleaning up needs strong locks. A session that keeps one away for too long is named.</summary>
    private Task<bool> CleanUpAsync(Func<CancellationToken, Task> work, CancellationToken cancellationToken) =>
        SwitchoverSession.GuardAsync(
            "removing the move's objects",
            () => new LockWaits(Databases, time).WatchAsync(async token =>
            {
                await work(token).ConfigureAwait(false);
                return true;
            }, limits.GuardLockTimeout, report: null, cancellationToken));

    private async Task RemoveRunAsync(SwitchoverStateRow source, CancellationToken cancellationToken)
    {
        if (source.RunId is not { } runId || way.InterruptedIn(source) is not { } definition)
        {
            return;
        }

        var options = definition.Options;
        var catalog = await CatalogReader.ReadAsync(Databases.Source, options, cancellationToken).ConfigureAwait(false);
        foreach (var kind in (SwitchoverEngine[])[SwitchoverEngine.Logical, SwitchoverEngine.Changelog])
        {
            var engine = way.NewEngine(kind, catalog, options, RunLinks.Of(runId));
            await using var engineGuard = engine.ConfigureAwait(false);
            await engine.AbandonAsync(cancellationToken).ConfigureAwait(false);
        }

        var connection = await Databases.Source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = connection.ConfigureAwait(false);
        await NewTableRefusal.EndAsync(connection, cancellationToken).ConfigureAwait(false);
        await ApplicationSubscriptions.EnableAsync(connection, cancellationToken).ConfigureAwait(false);
        await RefusalTriggers.RemoveAsync(connection, time, cancellationToken).ConfigureAwait(false);

        // The rows of another target are not that run's.
        if (!await way.HasSameTargetAsync(definition, cancellationToken).ConfigureAwait(false))
        {
            return;
        }

        var site = new SwitchoverSite(Databases, catalog, definition, limits, runId, time);
        await using var siteGuard = site.ConfigureAwait(false);
        await site.ClearTargetAsync(cancellationToken).ConfigureAwait(false);
        await way.OnTargetAsync(target => ReplicaTriggers.RestoreAsync(target, cancellationToken)).ConfigureAwait(false);
        await Sql.OnAsync(Databases.Target, target => EventTriggers.RestoreAsync(target, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
    }
}
