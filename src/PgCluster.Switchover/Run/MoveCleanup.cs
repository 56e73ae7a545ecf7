namespace PgCluster.Switchover;

/// <summary>Removes the objects of an abandoned or completed run from both databases.</summary>
internal sealed class MoveCleanup(Direction direction, SwitchoverLimits limits, TimeProvider time)
{
    private SwitchoverDatabases Databases => direction.Databases;

    /// <summary>Removes what an interrupted run has left on both sides.</summary>
    internal Task AbandonAsync(SwitchoverStateRow source, CancellationToken cancellationToken) =>
        CleanUpAsync(token => RemoveRunAsync(source, token), cancellationToken);

    /// <summary>Stops reverse replication, and removes all objects except those that applications and the status still need.</summary>
    /// <param name="left">The state row of the source, which is now inactive.</param>
    internal Task CompleteAsync(SwitchoverStateRow left, SwitchoverDefinition definition, CancellationToken cancellationToken) =>
        CleanUpAsync(async token =>
        {
            // If a later cutover has made the target inactive, or the target has another run's id, it takes part in a later move. This move
            // was then completed before, and the objects in the target belong to the later one.
            if (await direction.ReadTargetAsync(token).ConfigureAwait(false) is not { WasLeft: false } target || target.RunId != left.RunId)
            {
                return;
            }

            // An earlier completion has restored the event triggers of the old database, which would reject their writes.
            await Sql.OnAsync(Databases.Source, old => EventTriggers.MuteAsync(old, token), token).ConfigureAwait(false);
            var engine = direction.NewEngine(
                definition.Engine, new SwitchoverCatalog([], []), definition.Options, RunLinks.Of(left.RunId!.Value, direction.IsReverse));
            await using var engineGuard = engine.ConfigureAwait(false);

            // AbandonAsync removes the engine's objects in both directions, and with them reverse replication. It keeps all rows.
            await engine.AbandonAsync(token).ConfigureAwait(false);
            await Sql.OnAsync(Databases.Target, async active =>
            {
                await ApplicationSubscriptions.EnableAsync(active, token).ConfigureAwait(false);
                await RefusalTriggers.RemoveAsync(active, time, token).ConfigureAwait(false);
                await SwitchoverObjects.DropWorkTablesAsync(active, token).ConfigureAwait(false);

                // An earlier version may have run the move without granting these privileges.
                await SwitchoverObjects.ShareAsync(active, token).ConfigureAwait(false);
            }, token).ConfigureAwait(false);
            await Sql.OnAsync(Databases.Source, async old =>
            {
                await Seal.RemoveAsync(old, time, token).ConfigureAwait(false);

                // The old database rejects writes, except from a session with this setting.
                await Sql.ExecuteAsync(old, $"BEGIN; SET LOCAL {SwitchoverSession.ApplyingSetting} = 'on'", token).ConfigureAwait(false);
                await ReplicaTriggers.RestoreAsync(old, token).ConfigureAwait(false);

                // The event triggers are restored last, because dropping the tables would fire them. One of those tables lists them.
                var restore = await EventTriggers.ReadRestoreAsync(old, token).ConfigureAwait(false);
                await SwitchoverObjects.DropWorkTablesAsync(old, token).ConfigureAwait(false);
                await Sql.ExecuteAsync(old, $"{restore} COMMIT", token).ConfigureAwait(false);
            }, token).ConfigureAwait(false);
        }, cancellationToken);

    /// <summary>The cleanup needs strong locks. If a session blocks it for too long, the error names that session.</summary>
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
        if (source.RunId is not { } runId || direction.InterruptedIn(source) is not { } definition)
        {
            return;
        }

        var options = definition.Options;
        var catalog = await CatalogReader.ReadAsync(Databases.Source, options, cancellationToken).ConfigureAwait(false);

        // The objects of both engines are removed, whichever the run used.
        foreach (var kind in (SwitchoverEngine[])[SwitchoverEngine.Logical, SwitchoverEngine.Changelog])
        {
            var engine = direction.NewEngine(kind, catalog, options, RunLinks.Of(runId));
            await using var engineGuard = engine.ConfigureAwait(false);
            await engine.AbandonAsync(cancellationToken).ConfigureAwait(false);
        }

        var connection = await Databases.Source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = connection.ConfigureAwait(false);
        await NewTableRefusal.EndAsync(connection, cancellationToken).ConfigureAwait(false);
        await ApplicationSubscriptions.EnableAsync(connection, cancellationToken).ConfigureAwait(false);
        await RefusalTriggers.RemoveAsync(connection, time, cancellationToken).ConfigureAwait(false);

        // If the target is not the one that the run used, its rows must be kept.
        if (!await direction.HasSameTargetAsync(definition, cancellationToken).ConfigureAwait(false))
        {
            return;
        }

        var actions = new MoveActions(Databases, catalog, definition, limits, runId, time);
        await using var actionsGuard = actions.ConfigureAwait(false);
        await actions.ClearTargetAsync(cancellationToken).ConfigureAwait(false);
        await direction.OnTargetAsync(target => ReplicaTriggers.RestoreAsync(target, cancellationToken)).ConfigureAwait(false);
        await Sql.OnAsync(Databases.Target, target => EventTriggers.RestoreAsync(target, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
    }
}
