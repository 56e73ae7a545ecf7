using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// The two databases of a run. One session on the source holds the executor's lock from beginning to end, and fences and flips as well: when it is lost, the
/// run cannot flip any more, and the server has let the writers go on.
/// </summary>
/// <param name="databases">Source and target; in a rollback they have changed places.</param>
/// <param name="catalog">The source's.</param>
/// <param name="definition">What is moved; its URIs are those of <paramref name="databases"/>.</param>
/// <param name="limits">Time limits and lock numbers.</param>
/// <param name="runId">The run.</param>
internal sealed class SwitchoverSite(
    SwitchoverDatabases databases, SwitchoverCatalog catalog, SwitchoverDefinition definition, SwitchoverLimits limits, Guid runId, TimeProvider time) : ISwitchoverSite, IFencedSource
{
    private const string SchemaBefore = $"{CatalogReader.OwnSchema}.schema_before";

    // A source that answers again within this time says whether the commit whose answer was lost came to be.
    private static readonly TimeSpan DoubtBudget = TimeSpan.FromSeconds(20);

    private readonly SchemaTransfer _schema = new SchemaTransfer(databases, definition.Options, null, time);
    private readonly SchemaWatch _watch = new SchemaWatch(databases.Source, catalog.Outline, definition.Options, time);
    private NpgsqlConnection? _session;
    private WriteFence? _fence;
    private string? _targetMessage;
    private string? _targetDefinition;

    private NpgsqlConnection Session => _session ?? throw new InvalidOperationException("the executor's lock is not held");

    private WriteFence Fence => _fence ?? throw new InvalidOperationException("the tables are not locked");

    public CancellationToken FenceLost => _fence?.Lost ?? CancellationToken.None;

    private SwitchoverOptions Options => definition.Options;

    public async Task<string> LockAsync(CancellationToken cancellationToken)
    {
        _session = await databases.Source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await new SwitchoverGuards(limits).HoldAsync(_session, SwitchoverGuard.Session, cancellationToken).ConfigureAwait(false);
        await SwitchoverObjects.MoveAsync(_session, SwitchoverPointer.Idle, SwitchoverPointer.InProgress, cancellationToken).ConfigureAwait(false);
        await SwitchoverObjects.DefineAsync(_session, runId, definition.ToJson(), cancellationToken).ConfigureAwait(false);
        if (!definition.Rollback)
        {
            if (await SchemaOutline.SinceKeptAsync(_session, catalog.Outline, cancellationToken).ConfigureAwait(false) is { NeedsReset: true } changes)
            {
                throw changes.ToError();
            }

            await SchemaOutline.KeepAsync(_session, runId, catalog.Outline, cancellationToken).ConfigureAwait(false);
        }

        await NewTableRefusal.BeginAsync(_session, Options, RefusalFor(databases.TargetUri.ToString()), cancellationToken).ConfigureAwait(false);
        await MuteTargetAsync(cancellationToken).ConfigureAwait(false);
        return Invariant($"lock {limits.ExecutorLock} held by backend {_session.ProcessID}");
    }

    public async Task<string> UnlockAsync(CancellationToken cancellationToken)
    {
        if (_session is not { } session)
        {
            return "was not held";
        }

        _session = null;
        try
        {
            var idle = $"UPDATE pgcluster_switchover.state SET current_state = 'idle', changed_at = clock_timestamp() WHERE current_state = 'in_progress' AND run_id = '{runId}'";
            if (await Sql.ExecuteAsync(session, idle, cancellationToken).ConfigureAwait(false) != 1)
            {
                return "the target is in charge";
            }

            await NewTableRefusal.EndAsync(session, cancellationToken).ConfigureAwait(false);
            return "the source stays in charge and is marked as idle";
        }
        catch (Exception e) when (e is NpgsqlException or InvalidOperationException)
        {
            return "the session was lost, and its lock with it";
        }
        finally
        {
            // At once: a session that is closed lets go a moment later, and the next run may be there before.
            await ((Task)Sql.ExecuteAsync(session, "SELECT pg_advisory_unlock_all()", cancellationToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // Closed for good: a pooled one would keep the guard's time limits.
            databases.Source.Clear();
            await session.DisposeAsync().ConfigureAwait(false);
        }
    }

    public Task<string> WatchAsync(Func<CancellationToken, Task<string>> run, CancellationToken cancellationToken) =>
        _watch.DuringAsync(token => SwitchoverSession.GuardAsync("A statement", () => run(token)), cancellationToken);

    public Task<string> BringRolesAsync(CancellationToken cancellationToken) => RoleTransfer.BringAsync(databases.Source, databases.Target, trial: false, cancellationToken);

    public Task<string> BringSettingsAsync(CancellationToken cancellationToken) => DatabaseSettings.BringAsync(databases, cancellationToken);

    public Task<string> AnalyzeAsync(CancellationToken cancellationToken) => TargetStatistics.GatherAsync(databases, catalog, Options, cancellationToken);

    public async Task<string> BringSchemaAsync(CancellationToken cancellationToken)
    {
        // It came over whole or not at all, so one look tells what an interrupted run has done.
        var target = await CatalogReader.ReadAsync(databases.Target, Options, cancellationToken).ConfigureAwait(false);
        var there = target.Tables.Select(t => t.Name).ToHashSet();
        return catalog.Tables.Any(t => !t.OfExtension) && catalog.Tables.All(t => there.Contains(t.Name))
            ? "brought over before"
            : await BringSchemaFirstAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Empties the target of what the run brought over: the schema, or the rows when the schema was there before.</summary>
    public async Task ClearTargetAsync(CancellationToken cancellationToken)
    {
        var broughtSchema = await Sql.ScalarAsync(databases.Target, $"SELECT to_regclass('{SchemaBefore}')::text", cancellationToken).ConfigureAwait(false) is not null;
        if (broughtSchema)
        {
            var before = await Sql.ListAsync(databases.Target, $"SELECT object FROM {SchemaBefore}", cancellationToken).ConfigureAwait(false);
            using (var schema = new SchemaTransfer(databases, Options, new SchemaInventory(before), time))
            {
                await schema.UndoAsync(cancellationToken).ConfigureAwait(false);
            }

            await Sql.ExecuteAsync(databases.Target, $"DROP TABLE IF EXISTS {SchemaBefore}", cancellationToken).ConfigureAwait(false);
        }

        var there = await CatalogReader.ReadAsync(databases.Target, Options, cancellationToken).ConfigureAwait(false);
        var ours = catalog.Tables.Select(t => t.Name).ToHashSet();
        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await SwitchoverSession.BeginApplyAsync(target, durable: true, cancellationToken).ConfigureAwait(false);
        var filled = there.Tables.Where(t => ours.Contains(t.Name)).ToLookup(t => t.OfExtension);
        await TargetTables.TruncateAsync(target, broughtSchema ? [] : [.. filled[false].Select(t => t.Name)], cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(target, [.. filled[true].Select(t => $"DELETE FROM ONLY {t.Name.Sql} {t.UsersRows}"), "COMMIT"], cancellationToken).ConfigureAwait(false);
    }

    public async Task<string> FinishSchemaAsync(CancellationToken cancellationToken)
    {
        var said = await _schema.PostDataAsync(cancellationToken).ConfigureAwait(false);
        await MuteTargetAsync(cancellationToken).ConfigureAwait(false);
        return said;
    }

    public Task<string> VerifyAsync(Func<CancellationToken, Task<string>> drain, CancellationToken cancellationToken) =>
        new LiveVerification(this, databases, Options, time).RunAsync(catalog.Tables, drain, cancellationToken);

    public async Task<string> FenceAsync(CancellationToken cancellationToken)
    {
        _fence = await WriteFence.AcquireAsync(Session, catalog.Tables, limits, time, cancellationToken).ConfigureAwait(false);
        return $"{catalog.Tables.Count} tables locked";
    }

    public async Task<string> UnfenceAsync(CancellationToken cancellationToken)
    {
        if (_fence is { } fence)
        {
            _fence = null;
            await fence.DisposeAsync().ConfigureAwait(false);
        }

        return "writers go on";
    }

    public Task UseAsync(Func<NpgsqlConnection, Task> use) => Fence.UseAsync(use);

    public async Task<string> CopySequencesAsync(CancellationToken cancellationToken)
    {
        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await Fence.UseAsync(source => SequenceSync.CopyAsync(source, target, catalog.Sequences, cancellationToken)).ConfigureAwait(false);
        return $"{catalog.Sequences.Count} sequences";
    }

    public async Task<string> OpenTargetAsync(CancellationToken cancellationToken)
    {
        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        var before = await SwitchoverObjects.ReadAsync(target, cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(target, "BEGIN", cancellationToken).ConfigureAwait(false);
        if (before?.Pointer == SwitchoverPointer.UseNextDb)
        {
            _targetMessage = RefusalFor(databases.SourceUri.ToString());
            _targetDefinition = before.Definition;
            await NewTableRefusal.EndAsync(target, cancellationToken).ConfigureAwait(false);
            await WriteFence.OpenAsync(target, cancellationToken).ConfigureAwait(false);
            await SwitchoverObjects.MoveAsync(target, SwitchoverPointer.UseNextDb, SwitchoverPointer.Idle, cancellationToken).ConfigureAwait(false);
        }

        await SwitchoverObjects.DefineAsync(target, runId, (definition with { Arrived = true }).ToJson(), cancellationToken).ConfigureAwait(false);
        await ReplicaTriggers.RestoreAsync(target, cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(target, "COMMIT", cancellationToken).ConfigureAwait(false);
        return _targetMessage is null ? "it takes writes" : "it takes writes again";
    }

    public async Task<string> CloseTargetAsync(CancellationToken cancellationToken)
    {
        await MuteTargetAsync(cancellationToken).ConfigureAwait(false);
        if (_targetMessage is not { } message)
        {
            return "nobody was sent there";
        }

        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await Sql.ExecuteAsync(target, "BEGIN", cancellationToken).ConfigureAwait(false);
        await NewTableRefusal.BeginAsync(target, Options, message, cancellationToken).ConfigureAwait(false);
        await WriteFence.CloseAsync(target, catalog.Tables, message, cancellationToken).ConfigureAwait(false);
        await SwitchoverObjects.MoveAsync(target, SwitchoverPointer.Idle, SwitchoverPointer.UseNextDb, cancellationToken).ConfigureAwait(false);
        await SwitchoverObjects.DefineAsync(target, runId, _targetDefinition, cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(target, "COMMIT", cancellationToken).ConfigureAwait(false);
        return "it refuses writes again";
    }

    public async Task<string> FlipAsync(CancellationToken cancellationToken)
    {
        var fence = Fence;
        try
        {
            var message = RefusalFor(databases.TargetUri.ToString());
            await fence.FlipAsync(runId, message, LastAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is NpgsqlException or OperationCanceledException or InvalidOperationException or TimeoutException)
        {
            await fence.DisposeAsync().ConfigureAwait(false);
            await SettleDoubtAsync(e).ConfigureAwait(false);
        }

        _fence = null;
        return $"{databases.SourceUri} refuses writes, {databases.TargetUri} is in charge";

        async Task LastAsync(NpgsqlConnection source)
        {
            await _watch.RequireUnchangedAsync(source, cancellationToken).ConfigureAwait(false);
            await (Options.WayBack ? ReplicaTriggers.MuteAsync(source, Options, cancellationToken) : Task.CompletedTask).ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await UnfenceAsync(CancellationToken.None).ConfigureAwait(false);
        await UnlockAsync(CancellationToken.None).ConfigureAwait(false);
        _schema.Dispose();
    }

    private async Task<string> BringSchemaFirstAsync(CancellationToken cancellationToken)
    {
        // Kept on the target, so that whoever resets the switchover knows what was there before.
        var before = await _schema.LookAsync(cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(
            databases.Target,
            $"DROP TABLE IF EXISTS {SchemaBefore}; CREATE TABLE {SchemaBefore} (object text NOT NULL); INSERT INTO {SchemaBefore} SELECT unnest(@objects)",
            cancellationToken, ("objects", before.Objects.ToArray())).ConfigureAwait(false);
        return await _schema.PreDataAsync(cancellationToken).ConfigureAwait(false);
    }

    private Task<int> MuteTargetAsync(CancellationToken cancellationToken) => SwitchoverSession.GuardAsync(
        "Muting the target's triggers",
        () => Sql.OnAsync(databases.Target, target => ReplicaTriggers.MuteAsync(target, Options, cancellationToken), cancellationToken));

    private static string RefusalFor(string next) => $"this database was switched over: the application's database is {next} now";

    /// <summary>The commit failed, or only its answer did: the pointer itself says which.</summary>
    private async Task SettleDoubtAsync(Exception cause)
    {
        var began = time.GetTimestamp();
        while (true)
        {
            try
            {
                var connection = await databases.Source.OpenConnectionAsync(CancellationToken.None).ConfigureAwait(false);
                await using var guard = connection.ConfigureAwait(false);
                var row = await SwitchoverObjects.ReadAsync(connection, CancellationToken.None).ConfigureAwait(false);
                if (row is { Pointer: SwitchoverPointer.UseNextDb } && row.RunId == runId)
                {
                    return;
                }

                throw new PgClusterException(Reason.PlanStale, $"the pointer was not flipped: {cause.Message}", cause);
            }
            catch (Exception e) when (e is NpgsqlException or TimeoutException && time.GetElapsedTime(began) < DoubtBudget)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(200), time, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }
}

/// <summary>The two databases of a run, but for the rows. Each call returns what a report says of it; errors are <see cref="PgClusterException"/>.</summary>
internal interface ISwitchoverSite : IAsyncDisposable
{
    /// <summary>Cancelled when <see cref="FenceAsync"/> no longer keeps anybody from writing.</summary>
    CancellationToken FenceLost { get; }

    /// <summary>Takes the executor's lock for as long as this lives, and marks the source as in progress for this run.</summary>
    Task<string> LockAsync(CancellationToken cancellationToken);

    /// <summary>Marks the source as idle again, unless the pointer was flipped, and gives the lock back.</summary>
    Task<string> UnlockAsync(CancellationToken cancellationToken);

    /// <summary>Runs a long step, and fails with <see cref="Reason.SchemaChanged"/> when the source's schema is no longer the one the run began with.</summary>
    Task<string> WatchAsync(Func<CancellationToken, Task<string>> run, CancellationToken cancellationToken);

    /// <summary>Makes the roles that the target's server lacks.</summary>
    Task<string> BringRolesAsync(CancellationToken cancellationToken);

    /// <summary>Brings over what has to be there before the rows.</summary>
    Task<string> BringSchemaAsync(CancellationToken cancellationToken);

    /// <summary>Brings over the settings and rights of the database itself.</summary>
    Task<string> BringSettingsAsync(CancellationToken cancellationToken);

    /// <summary>Brings over what is better built after the rows.</summary>
    Task<string> FinishSchemaAsync(CancellationToken cancellationToken);

    /// <summary>Gives the target's planner its statistics, and fills materialized views.</summary>
    Task<string> AnalyzeAsync(CancellationToken cancellationToken);

    /// <summary>Compares both sides as they were at one moment, for which writers wait while <paramref name="drain"/> brings the last changes over.</summary>
    /// <param name="drain">Returns when the target has every committed change.</param>
    /// <param name="cancellationToken">Ends it; writers go on.</param>
    Task<string> VerifyAsync(Func<CancellationToken, Task<string>> drain, CancellationToken cancellationToken);

    /// <summary>Keeps everybody from writing on the source.</summary>
    Task<string> FenceAsync(CancellationToken cancellationToken);

    /// <summary>Undo of <see cref="FenceAsync"/>.</summary>
    Task<string> UnfenceAsync(CancellationToken cancellationToken);

    /// <summary>Sets the target's sequences to the source's positions.</summary>
    Task<string> CopySequencesAsync(CancellationToken cancellationToken);

    /// <summary>Lets the target take writes; in a rollback it refuses them until then.</summary>
    Task<string> OpenTargetAsync(CancellationToken cancellationToken);

    /// <summary>Undo of <see cref="OpenTargetAsync"/>: a target that refused writes before does so again.</summary>
    Task<string> CloseTargetAsync(CancellationToken cancellationToken);

    /// <summary>Flips the pointer and makes the source refuse writes, in the transaction that holds the fence.</summary>
    Task<string> FlipAsync(CancellationToken cancellationToken);
}
