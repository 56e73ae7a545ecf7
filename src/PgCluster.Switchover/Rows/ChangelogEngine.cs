using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Carries rows with triggers that log the keys of changed rows, and syncs that bring those rows over. Needs no logical replication: its
/// role owns the source's tables and may create a schema there, and may set session_replication_role on the target.
/// </summary>
/// <param name="databases">Source and target; for a way back they have changed places. They stay the caller's.</param>
/// <param name="options">What is moved.</param>
/// <param name="run">The run: after an interruption the same one goes on with what it has.</param>
/// <param name="following">
/// True for a way back: the source has kept its changes since the flip, and the target has every row as it was then.
/// </param>
/// <param name="fence">Reads the source when writers have been stopped; null when nothing is to be drained.</param>
/// <param name="time">Where time comes from.</param>
internal sealed class ChangelogEngine(
    SwitchoverDatabases databases, SwitchoverOptions options, Guid run, bool following, IFencedSource? fence, TimeProvider time)
    : IDataEngine
{
    // A sync that takes no longer than this is what clients may wait for.
    private static readonly TimeSpan _shortSync = TimeSpan.FromMilliseconds(250);

    private readonly IFencedSource? _fence = fence;
    private readonly ChangeTracking _onSource = new(databases.Source, time);
    private readonly ChangeTracking _onTarget = new(databases.Target, time);
    private SwitchoverCatalog? _catalog;
    private ChangeSync? _sync;
    private bool _targetTracked;
    private bool _resumed;

    /// <exception cref="PgClusterException"><see cref="Reason.PreflightFailed"/>: tables without a key, or rights are missing.</exception>
    public Task<string> TrackAsync(CancellationToken cancellationToken) =>
        SwitchoverSession.GuardAsync("setting up change tracking", async () =>
        {
            var tables = (await CatalogAsync(cancellationToken).ConfigureAwait(false)).Tables;
            if (following)
            {
                await _onSource.AdoptAsync(run, tables, cancellationToken).ConfigureAwait(false);
                return Invariant($"changes to {tables.Count} tables have been recorded since the cutover");
            }

            var installed = await _onSource.InstallAsync(run, tables, missing => ForgetAsync(missing, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            _resumed = installed < tables.Count;
            return Invariant($"changes to {tables.Count} tables are recorded; created triggers on {installed} of them");
        });

    public async Task<string> CopyAsync(IProgress<SwitchoverProgress> progress, CancellationToken cancellationToken)
    {
        if (following)
        {
            return "no copy is needed: the target has all rows as of the cutover";
        }

        var catalog = await SwitchoverSession.GuardAsync("reading the catalog", () => CatalogAsync(cancellationToken))
            .ConfigureAwait(false);
        var copied = await new TableCopier(databases, time).CopyAsync(
            catalog,
            new TableCopyRequest { Run = run, Jobs = options.Jobs, KeepCopied = true, Truncate = options.TruncateTarget },
            progress,
            cancellationToken).ConfigureAwait(false);
        if (_resumed && options.CopySchema)
        {
            // Constraints come next. They need all tables as of one moment, with what was corrected since they failed.
            await SwitchoverSession.GuardAsync("applying changes", async () =>
            {
                (await OpenAsync(cancellationToken).ConfigureAwait(false)).WithoutIndexes = true;
                return await SyncAsync(fenced: null, cancellationToken).ConfigureAwait(false);
            }).ConfigureAwait(false);
            await CloseAsync().ConfigureAwait(false);
        }

        return Invariant($"{copied.Tables} tables, {copied.Rows} rows, {copied.Bytes} bytes copied in {copied.ElapsedSeconds:0.0} s");
    }

    public Task<string> CatchUpAsync(CancellationToken cancellationToken) => SwitchoverSession.GuardAsync("applying changes", async () =>
    {
        await VerifyAsync(cancellationToken).ConfigureAwait(false);
        var began = time.GetTimestamp();
        var (rounds, changes, before) = (0, 0L, TimeSpan.MaxValue);
        while (true)
        {
            var start = time.GetTimestamp();
            changes += await TableLocks.RepeatAsync(() => SyncAsync(fenced: null, cancellationToken)).ConfigureAwait(false);
            rounds++;
            var took = time.GetElapsedTime(start);

            // While syncs get shorter, another one shortens the wait of the clients as well.
            var settled = took <= _shortSync || took > before * 0.7;
            before = took;
            if (settled && await GetLagAsync(cancellationToken).ConfigureAwait(false) <= options.MaxLag)
            {
                break;
            }
        }

        if (options.WayBack)
        {
            // Now, because it takes locks and catalog writes that clients would wait for later. It logs nothing before the flip: only our
            // sessions write there.
            await TrackTargetAsync(cancellationToken).ConfigureAwait(false);
            changes += await TableLocks.RepeatAsync(() => SyncAsync(fenced: null, cancellationToken)).ConfigureAwait(false);
        }

        return Invariant($"{changes} changes applied in {rounds} rounds and {time.GetElapsedTime(began).TotalSeconds:0.0} s");
    });

    public Task<long> GetLagAsync(CancellationToken cancellationToken) => SwitchoverSession.GuardAsync("reading the change log", async () =>
    {
        // A session of its own: it may be asked while a sync runs.
        var connection = await databases.Source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = connection.ConfigureAwait(false);
        return await Sql.ScalarAsync<bool>(
            connection, $"SELECT to_regclass('{ChangeTracking.Log}') IS NOT NULL", cancellationToken).ConfigureAwait(false)
            ? await Sql.ScalarAsync<long>(connection, $"SELECT count(*) FROM {ChangeTracking.Log}", cancellationToken).ConfigureAwait(false)
            : throw new PgClusterException(Reason.PlanStale, $"{databases.SourceUri} has no change log");
    });

    /// <exception cref="PgClusterException"><see cref="Reason.PreflightFailed"/>: triggers were dropped or disabled.</exception>
    /// <remarks>The log is emptied in the fence's transaction: when that flips the pointer, the last sync is part of it.</remarks>
    public Task<string> DrainAsync(CancellationToken cancellationToken) =>
        SwitchoverSession.GuardAsync("applying the last changes", async () =>
        {
            await VerifyAsync(cancellationToken).ConfigureAwait(false);
            long changes = 0;
            var fence = _fence ?? throw new InvalidOperationException("the source's tables are not locked against writes");
            await fence.UseAsync(async source => changes = await SyncAsync(source, cancellationToken).ConfigureAwait(false))
                .ConfigureAwait(false);
            return Invariant($"applied the last {changes} changes");
        });

    public Task<string> TurnAsync(CancellationToken cancellationToken) =>
        SwitchoverSession.GuardAsync("preparing reverse replication", async () =>
        {
            if (!options.WayBack)
            {
                return "reverse replication is turned off";
            }

            if (!_targetTracked)
            {
                await TrackTargetAsync(cancellationToken).ConfigureAwait(false);
            }

            await _onTarget.ClearAsync(cancellationToken).ConfigureAwait(false);
            return "the target now records its changes for a rollback";
        });

    public Task<string> TurnBackAsync(CancellationToken cancellationToken) => Task.FromResult("the source still records its changes");

    public async Task<string> FlowBackAsync(CancellationToken cancellationToken) =>
        await SwitchoverSession.GuardAsync("removing change tracking", async () =>
        {
            await CloseAsync().ConfigureAwait(false);
            await _onSource.RemoveAsync(cancellationToken).ConfigureAwait(false);
            if (!options.WayBack)
            {
                await _onTarget.RemoveAsync(cancellationToken).ConfigureAwait(false);
            }

            await DropCopiedAsync(cancellationToken).ConfigureAwait(false);
            return options.WayBack ? "the target records its changes for a rollback" : "change tracking was removed";
        }).ConfigureAwait(false);

    public async Task<string> AbandonAsync(CancellationToken cancellationToken)
    {
        await CloseAsync().ConfigureAwait(false);

        // Both sides, also when one of them fails.
        Func<Task>[] sides =
        [
            () => _onSource.RemoveAsync(cancellationToken),
            async () =>
            {
                await _onTarget.RemoveAsync(cancellationToken).ConfigureAwait(false);
                await DropCopiedAsync(cancellationToken).ConfigureAwait(false);
            },
        ];
        NpgsqlException? failure = null;
        foreach (var side in sides)
        {
            try
            {
                await side().ConfigureAwait(false);
            }
            catch (NpgsqlException e)
            {
                failure ??= e;
            }
        }

        return failure is null
            ? "change tracking was removed from both databases"
            : throw SwitchoverSession.Failure("removing change tracking", failure);
    }

    public async ValueTask DisposeAsync() => await CloseAsync().ConfigureAwait(false);

    private async Task<SwitchoverCatalog> CatalogAsync(CancellationToken cancellationToken)
    {
        if (_catalog is null)
        {
            var catalog = await CatalogReader.ReadAsync(databases.Source, options, cancellationToken).ConfigureAwait(false);
            RefuseWithoutKey(catalog, "source");
            _catalog = catalog;
        }

        return _catalog;
    }

    private static void RefuseWithoutKey(SwitchoverCatalog catalog, string side)
    {
        var keyless = catalog.Tables.Where(t => t.Key.Count == 0).Select(t => t.Name.ToString()).ToList();
        if (keyless.Count > 0)
        {
            throw new PgClusterException(
                Reason.PreflightFailed,
                $"cannot record changes to tables without a primary key or replica identity index on the {side}: "
                + $"{string.Join(", ", keyless)} -- add a primary key, or exclude them with -ExcludeTable");
        }
    }

    private async Task VerifyAsync(CancellationToken cancellationToken)
    {
        var catalog = await CatalogAsync(cancellationToken).ConfigureAwait(false);
        var sync = await OpenAsync(cancellationToken).ConfigureAwait(false);
        await ChangeTracking.VerifyAsync(sync.Source, catalog.Tables, cancellationToken).ConfigureAwait(false);
    }

    private async Task TrackTargetAsync(CancellationToken cancellationToken)
    {
        var target = await CatalogReader.ReadAsync(databases.Target, options, cancellationToken).ConfigureAwait(false);
        RefuseWithoutKey(target, "target");
        await _onTarget.InstallAsync(run, target.Tables, _ => Task.CompletedTask, cancellationToken).ConfigureAwait(false);
        _targetTracked = true;
    }

    private async Task ForgetAsync(IReadOnlyList<SwitchoverTable> tables, CancellationToken cancellationToken)
    {
        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await TableCopier.ForgetAsync(target, run, [.. tables.Select(t => t.Name)], cancellationToken).ConfigureAwait(false);
    }

    private async Task DropCopiedAsync(CancellationToken cancellationToken)
    {
        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await TableCopier.DropMemoryAsync(target, cancellationToken).ConfigureAwait(false);
        await ChangeTracking.DropSchemaAsync(target, cancellationToken).ConfigureAwait(false);
    }

    private async Task<long> SyncAsync(NpgsqlConnection? fenced, CancellationToken cancellationToken)
    {
        try
        {
            return await (await OpenAsync(cancellationToken).ConfigureAwait(false)).SyncAsync(fenced, cancellationToken)
                .ConfigureAwait(false);
        }
        catch
        {
            // Its sessions are inside of transactions that are of no use any more.
            await CloseAsync().ConfigureAwait(false);
            throw;
        }
    }

    private async Task<ChangeSync> OpenAsync(CancellationToken cancellationToken) =>
        _sync ??= await ChangeSync.OpenAsync(
            databases, await CatalogAsync(cancellationToken).ConfigureAwait(false), cancellationToken).ConfigureAwait(false);

    private async Task CloseAsync()
    {
        if (_sync is { } sync)
        {
            _sync = null;
            await sync.DisposeAsync().ConfigureAwait(false);
        }
    }
}
