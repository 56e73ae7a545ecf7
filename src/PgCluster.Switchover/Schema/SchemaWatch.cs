using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Ends a run whose source is no longer what it began with: early where that saves hours, and for certain in the transaction of the flip.
/// </summary>
internal sealed class SchemaWatch(
    NpgsqlDataSource source, IReadOnlyList<SchemaObject> outline, SwitchoverOptions options, TimeProvider time)
{
    // The last sync leaves the planner with nested loops alone.
    private const string Pins =
        $"{SessionDefaults.UseSystemPath}; SET LOCAL jit = off; SET LOCAL enable_seqscan = on; SET LOCAL enable_hashjoin = on; "
            + "SET LOCAL enable_mergejoin = on";

    // A table that is not committed yet shows only by its maker's locks: on a relation that nobody else sees, and on its schema.
    // A temporary table takes no lock on a schema of the application.
    private const string Makers = $"""
        WITH locks AS (SELECT * FROM pg_locks WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND pid IS DISTINCT FROM pg_backend_pid())
        SELECT string_agg(DISTINCT coalesce('backend ' || l.pid, 'a prepared transaction') || ' in schema ' || n.nspname, ', ')
        FROM locks l JOIN pg_namespace n ON l.classid = 'pg_namespace'::regclass AND l.objid = n.oid JOIN locks r USING (virtualtransaction)
        WHERE {SchemaOutline.WantedSchema} AND r.locktype = 'relation' AND r.mode = 'AccessExclusiveLock' AND NOT EXISTS (SELECT FROM pg_class WHERE oid = r.relation)
        """;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    /// <summary>Runs a step. When the schema has changed meanwhile that is its error, whatever else it led to.</summary>
    internal async Task<string> DuringAsync(Func<CancellationToken, Task<string>> step, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = step(stop.Token);
        while (true)
        {
            await ((Task)running).WaitAsync(Interval, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var over = running.IsCompleted;

            // A copy that can be gone on with is not cut short.
            if (await LookAsync(cancellationToken).ConfigureAwait(false) is { } changes && (over || changes.NeedsReset))
            {
                await stop.CancelAsync().ConfigureAwait(false);
                await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw changes.ToError();
            }

            if (over)
            {
                return await running.ConfigureAwait(false);
            }
        }
    }

    /// <summary>The look that decides, in the fence's transaction.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.SchemaChanged"/>.</exception>
    internal async Task RequireUnchangedAsync(NpgsqlConnection fenced, CancellationToken cancellationToken)
    {
        // Before the outline, so that a commit between the two is in one of them.
        await Sql.ExecuteAsync(fenced, Pins, cancellationToken).ConfigureAwait(false);
        if (await Sql.ScalarAsync(fenced, CatalogReader.WithValues(Makers, options), cancellationToken).ConfigureAwait(false) is { } makers)
        {
            throw new PgClusterException(
                Reason.SchemaChanged,
                $"an open transaction is creating a table on the source, which would not be moved: {makers}"
                + " -- run Start-PgSwitchover again when that transaction has finished");
        }

        if (SchemaChanges.Between(outline, await SchemaOutline.ReadAsync(fenced, options, cancellationToken).ConfigureAwait(false))
            is { } changes)
        {
            throw changes.ToError();
        }
    }

    private async Task<SchemaChanges?> LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            var connection = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            await using var guard = connection.ConfigureAwait(false);
            await Sql.ExecuteAsync(connection, $"BEGIN; {Pins}", cancellationToken).ConfigureAwait(false);
            return SchemaChanges.Between(
                outline, await SchemaOutline.ReadAsync(connection, options, cancellationToken).ConfigureAwait(false));
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or OperationCanceledException)
        {
            // The step has its own word on a source that is gone.
            return null;
        }
    }
}
