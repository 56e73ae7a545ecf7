using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Compares source and target while the application runs on. Writers wait for one moment only: until the target has what the source has and
/// both sides have taken a snapshot. TRUNCATE empties a table for older snapshots too, so a table that differs and was rewritten since is
/// looked at again, and one that is truncated faster than it can be read at last while its writers wait.
/// </summary>
internal sealed class LiveVerification(
    SwitchoverSite site, SwitchoverDatabases databases, SwitchoverOptions options, TimeSpan longestStop, TimeProvider time)
{
    private const int Looks = 4;

    private TimeSpan _held;

    /// <summary>Compares.</summary>
    /// <param name="tables">The tables of the source's catalog.</param>
    /// <param name="drain">Returns when the target has everything that is committed on the source.</param>
    /// <returns>What a report says of it.</returns>
    /// <exception cref="PgClusterException"><see cref="Reason.VerificationFailed"/>: they differ, and in what.</exception>
    internal async Task<string> RunAsync(
        IReadOnlyList<SwitchoverTable> tables, Func<CancellationToken, Task<string>> drain, CancellationToken cancellationToken)
    {
        var (found, rewritten) = await AgainAfterDeadlockAsync(() => LookAsync(tables, drain, cancellationToken)).ConfigureAwait(false);
        var text = found.Text;
        var again = Doubtful(found, rewritten);
        for (var look = 2; again.Count > 0; look++)
        {
            var doubtful = tables.Where(t => again.Contains(t.Name)).ToList();
            text = Invariant($"compared {found.Tables} tables with {found.Rows} rows: no difference; ")
                + Invariant($"tables truncated during the comparison were compared again (attempt {look}): {string.Join(", ", again)}");
            again = look < Looks
                ? await AgainAfterDeadlockAsync(() => LookAsync(doubtful, drain, cancellationToken))
                    .ConfigureAwait(false) is var (next, meanwhile)
                    ? Doubtful(next, meanwhile)
                    : []
                : Doubtful(
                    await AgainAfterDeadlockAsync(() => LookStillAsync(doubtful, drain, cancellationToken)).ConfigureAwait(false), []);
        }

        return Invariant($"{text}; writes were blocked for {_held.TotalMilliseconds:0} ms");
    }

    /// <summary>The application's locks may cross ours, and the server ends one of the two: a look that gave way begins again.</summary>
    private static async Task<T> AgainAfterDeadlockAsync<T>(Func<Task<T>> look)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await look().ConfigureAwait(false);
            }
            catch (PgClusterException e)
                when (attempt < Looks && e.InnerException is PostgresException { SqlState: PostgresErrorCodes.DeadlockDetected })
            {
            }
        }
    }

    private static HashSet<TableName> Doubtful(CopyVerification found, HashSet<TableName> rewritten)
    {
        var differing = found.Differences.Select(d => d.Table).ToHashSet();
        return differing.IsSubsetOf(rewritten)
            ? differing
            : throw new PgClusterException(Reason.VerificationFailed, $"the target differs from the source: {found.Text}");
    }

    /// <summary>Compares while writers go on.</summary>
    /// <returns>What was found, and the tables that were rewritten on either side meanwhile.</returns>
    private async Task<(CopyVerification Found, HashSet<TableName> Rewritten)> LookAsync(
        IReadOnlyList<SwitchoverTable> tables, Func<CancellationToken, Task<string>> drain, CancellationToken cancellationToken)
    {
        SnapshotGroup? source = null, target = null;
        try
        {
            var (sourceFiles, targetFiles) = await WhileWritersWaitAsync(drain, async token =>
            {
                source = await SnapshotGroup.OpenAsync(databases.Source, options.Jobs, token).ConfigureAwait(false);
                target = await SnapshotGroup.OpenAsync(databases.Target, options.Jobs, token).ConfigureAwait(false);
                return (await FilesAsync(databases.Source, tables, token).ConfigureAwait(false),
                    await FilesAsync(databases.Target, tables, token).ConfigureAwait(false));
            }, cancellationToken).ConfigureAwait(false);

            var found = await CopyVerifier.CompareAsync(
                source!.Connections, target!.Connections, tables, options.Verify, time, cancellationToken).ConfigureAwait(false);
            sourceFiles.SymmetricExceptWith(await FilesAsync(databases.Source, tables, cancellationToken).ConfigureAwait(false));
            targetFiles.SymmetricExceptWith(await FilesAsync(databases.Target, tables, cancellationToken).ConfigureAwait(false));
            return (found, [.. sourceFiles.Concat(targetFiles).Select(f => f.Table)]);
        }
        finally
        {
            foreach (var group in new[] { source, target }.OfType<SnapshotGroup>())
            {
                await group.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Compares while writers wait, in the session that keeps them waiting: any other would queue behind a TRUNCATE that waits.
    /// </summary>
    private Task<CopyVerification> LookStillAsync(
        IReadOnlyList<SwitchoverTable> tables, Func<CancellationToken, Task<string>> drain, CancellationToken cancellationToken) =>
        WhileWritersWaitAsync(drain, async token =>
        {
            var target = await SnapshotGroup.OpenAsync(databases.Target, 1, token).ConfigureAwait(false);
            await using var targetGuard = target.ConfigureAwait(false);
            CopyVerification? found = null;
            await site.UseAsync(async source => found = await CopyVerifier.CompareAsync(
                [source], target.Connections, tables, options.Verify, time, token).ConfigureAwait(false)).ConfigureAwait(false);
            return found!;
        }, cancellationToken);

    /// <summary>Stops writers, drains, and does the work. Writers continue however that ends.</summary>
    private async Task<T> WhileWritersWaitAsync<T>(
        Func<CancellationToken, Task<string>> drain, Func<CancellationToken, Task<T>> work, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        using var limit = new TimeLimit(longestStop, time, cancellationToken);
        try
        {
            await site.FenceAsync(limit.Token).ConfigureAwait(false);
            limit.Restart(longestStop);
            using var fenced = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, site.FenceLost);
            await drain(fenced.Token).ConfigureAwait(false);
            return await work(fenced.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e) when (limit.IsOver)
        {
            throw new PgClusterException(
                Reason.StepTimeout,
                Invariant($"the target did not catch up within {longestStop.TotalSeconds:0.###} s, so writes were unblocked"), e);
        }
        finally
        {
            await site.UnfenceAsync(CancellationToken.None).ConfigureAwait(false);
            _held += time.GetElapsedTime(began);
        }
    }

    /// <summary>
    /// The file of each table, which TRUNCATE and whatever else rewrites a table replaces; as it is now, so by a session without an older
    /// snapshot.
    /// </summary>
    private static async Task<HashSet<(TableName Table, uint File)>> FilesAsync(
        NpgsqlDataSource database, IReadOnlyList<SwitchoverTable> tables, CancellationToken cancellationToken) =>
        [.. await Sql.QueryAsync(
            database,
            "SELECT ordinality, coalesce(pg_relation_filenode(to_regclass(name)), 0) FROM unnest(@names) WITH ORDINALITY AS t (name)",
            row => (tables[(int)row.GetInt64(0) - 1].Name, row.GetFieldValue<uint>(1)), cancellationToken,
            ("names", tables.Select(t => t.Name.Sql).ToArray())).ConfigureAwait(false)];
}

/// <summary>
/// Connections to one database whose transactions all see the same moment: REPEATABLE READ with one exported snapshot.
/// </summary>
internal sealed class SnapshotGroup : IAsyncDisposable
{
    private SnapshotGroup(IReadOnlyList<NpgsqlConnection> connections) => Connections = connections;

    /// <summary>The connections, each in its transaction.</summary>
    public IReadOnlyList<NpgsqlConnection> Connections { get; }

    /// <summary>Opens it.</summary>
    /// <param name="database">Where.</param>
    /// <param name="count">How many connections; 1 at least.</param>
    public static async Task<SnapshotGroup> OpenAsync(NpgsqlDataSource database, int count, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1);
        var connections = new List<NpgsqlConnection>();
        string? snapshot = null;

        // A superuser reads through temporary objects.
        var isStandby = await Sql.ScalarAsync(database, "SELECT 1 WHERE pg_is_in_recovery()", cancellationToken)
            .ConfigureAwait(false) is not null;
        try
        {
            for (var i = 0; i < count; i++)
            {
                connections.Add(await database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false));
                var mode = Sql.IsSuperuser(connections[i]) && !isStandby ? "READ WRITE" : "READ ONLY";
                await Sql.ExecuteAsync(
                    connections[i], $"BEGIN ISOLATION LEVEL REPEATABLE READ, {mode}; SET LOCAL idle_in_transaction_session_timeout = 0",
                    cancellationToken).ConfigureAwait(false);
                if (i == 0)
                {
                    snapshot = await Sql.ScalarAsync(connections[0], "SELECT pg_export_snapshot()", cancellationToken)
                        .ConfigureAwait(false);
                }
                else
                {
                    await Sql.ExecuteAsync(
                        connections[i], $"SET TRANSACTION SNAPSHOT {TableName.Literal(snapshot!)}", cancellationToken)
                        .ConfigureAwait(false);
                }
            }

            return new SnapshotGroup(connections);
        }
        catch
        {
            await CloseAsync(connections).ConfigureAwait(false);
            throw;
        }
    }

    public async ValueTask DisposeAsync() => await CloseAsync(Connections).ConfigureAwait(false);

    private static async Task CloseAsync(IEnumerable<NpgsqlConnection> connections)
    {
        foreach (var connection in connections)
        {
            // The driver rolls back what is open before the connection goes back to its pool.
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }
}
