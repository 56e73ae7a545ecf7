using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Carries large objects, which neither engine sees. Each round makes the target equal to one snapshot of the source. After the first, a
/// superuser's round compares only the objects with rows of newer transactions. The target remembers which objects were carried: no
/// other is replaced or removed.
/// </summary>
/// <remarks>A move of chosen schemas carries none, because large objects belong to no schema and may be another application's.</remarks>
internal sealed class LargeObjectSync(SwitchoverDatabases databases, SwitchoverOptions options, bool rollback)
{
    private const string Carried = $"{CatalogReader.OwnSchema}.large_objects";
    private const int AtOnce = 200;
    private const string NoObjects = "no large objects";

    private const string Overview = """
        SELECT EXISTS (SELECT FROM pg_largeobject_metadata),
          CASE WHEN has_table_privilege('pg_largeobject', 'SELECT') THEN (txid_snapshot_xmin(txid_current_snapshot()) % 4294967296)::text END
        """;

    private const string Changed = """
        SELECT loid FROM pg_largeobject WHERE age(xmin) <= age(@since::xid)
        UNION SELECT oid FROM pg_largeobject_metadata WHERE age(xmin) <= age(@since::xid)
        UNION SELECT objoid FROM pg_description WHERE classoid = 'pg_largeobject'::regclass AND age(xmin) <= age(@since::xid)
        """;

    private readonly HashSet<LargeObject> _lastSeen = [];
    private string? _horizon;
    private bool _remembers;
    private bool _isIdle;

    private bool IsAccepted => options.Accept.Contains(SwitchoverRisk.LargeObjects);

    // Without the filter, an object that cannot be read is an error.
    private string OnSource => $"pg_largeobject_metadata m WHERE {(IsAccepted ? LargeObjects.Readable : "true")}";

    /// <summary>Removes from the target what was carried there.</summary>
    internal static async Task RemoveAsync(NpgsqlConnection target, CancellationToken cancellationToken)
    {
        if (await Sql.HasTableAsync(target, Carried, cancellationToken).ConfigureAwait(false))
        {
            await ForEachPageAsync(
                target, $"{Carried} m WHERE true", page => UnlinkAsync(target, page, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        }
    }

    /// <summary>Runs one round.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PreflightFailed"/>: an object cannot be carried, and why.</exception>
    internal Task<string> SyncAsync(CancellationToken cancellationToken) => Sql.OnAsync(databases.Source, async source =>
    {
        await SwitchoverSession.BeginReadAsync(source, snapshot: null, readOnly: true, cancellationToken).ConfigureAwait(false);
        var (any, horizon) = (await Sql.QueryAsync(
            source, Overview, row => (row.GetBoolean(0), row.IsDBNull(1) ? null : row.GetString(1)), cancellationToken)
            .ConfigureAwait(false))[0];
        if (options.Schemas.Count > 0)
        {
            return !any ? NoObjects : IsAccepted || rollback ? "large objects are not copied" : throw new PgClusterException(
                Reason.PreflightFailed,
                "the source now has large objects, which a move with -Schema does not copy"
                + " -- move the whole database, or use -Accept LargeObjects");
        }

        var said = _isIdle && !any
            ? NoObjects
            : await Sql.OnAsync(databases.Target, target => RoundAsync(source, target, any, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        _horizon = horizon;
        return said;
    }, cancellationToken);

    /// <summary>The objects that were written on the source after the last round. Only a superuser can tell.</summary>
    internal async Task<List<uint>> FindLateWritesAsync(NpgsqlConnection source, CancellationToken cancellationToken)
    {
        List<uint> late = [];
        foreach (var page in (await ChangedAsync(source, cancellationToken).ConfigureAwait(false) ?? []).Chunk(AtOnce))
        {
            var found = await LargeObjects.ReadAsync(source, page, page, !options.NoOwner, cancellationToken).ConfigureAwait(false);
            late.AddRange(found.Except(_lastSeen).Select(o => o.Oid));
        }

        return late;
    }

    private static async Task ForEachPageAsync(
        NpgsqlConnection connection, string from, Func<uint[], Task> use, CancellationToken cancellationToken)
    {
        for (uint after = 0;
            await OidsAsync(
                connection, Invariant($"SELECT m.oid FROM {from} AND m.oid > '{after}' ORDER BY 1 LIMIT {AtOnce}"), cancellationToken)
                .ConfigureAwait(false) is [.., var last] page;
            after = last)
        {
            await use([.. page]).ConfigureAwait(false);
        }
    }

    private static Task<List<uint>> OidsAsync(
        NpgsqlConnection connection, string sql, CancellationToken cancellationToken, params (string, object?)[] parameters) =>
        Sql.QueryAsync(connection, sql, row => row.GetFieldValue<uint>(0), cancellationToken, parameters);

    private static Task<List<uint>> AmongAsync(
        NpgsqlConnection connection, string table, uint[] oids, CancellationToken cancellationToken) =>
        OidsAsync(connection, $"SELECT oid FROM {table} WHERE oid = ANY (@oids::oid[])", cancellationToken, LargeObjects.Parameter(oids));

    private static Task<int> RememberAsync(NpgsqlConnection target, IEnumerable<uint> oids, CancellationToken cancellationToken) =>
        Sql.ExecuteAsync(
            target, $"INSERT INTO {Carried} SELECT unnest(@oids::oid[]) ON CONFLICT DO NOTHING", cancellationToken,
            LargeObjects.Parameter(oids));

    private static Task<int> UnlinkAsync(NpgsqlConnection target, IEnumerable<uint> oids, CancellationToken cancellationToken) =>
        Sql.ExecuteAsync(
            target,
        $"""
        SELECT lo_unlink(oid) FROM pg_largeobject_metadata WHERE oid = ANY (@oids::oid[]);
        DELETE FROM {Carried} WHERE oid = ANY (@oids::oid[])
        """,
            cancellationToken, LargeObjects.Parameter(oids));

    private async Task<List<uint>?> ChangedAsync(NpgsqlConnection source, CancellationToken cancellationToken) =>
        _horizon is null ? null : await OidsAsync(source, Changed, cancellationToken, ("since", _horizon)).ConfigureAwait(false);

    private async Task<string> RoundAsync(NpgsqlConnection source, NpgsqlConnection target, bool any, CancellationToken cancellationToken)
    {
        _isIdle = !await RemembersAsync(source, target, any, cancellationToken).ConfigureAwait(false);
        if (_isIdle)
        {
            return NoObjects;
        }

        var (copied, removed) = (0, 0);
        _lastSeen.Clear();
        if (await ChangedAsync(source, cancellationToken).ConfigureAwait(false) is { } changed)
        {
            foreach (var page in changed.Chunk(AtOnce))
            {
                await BringPageAsync(page).ConfigureAwait(false);
            }
        }
        else
        {
            await ForEachPageAsync(source, OnSource, BringPageAsync, cancellationToken).ConfigureAwait(false);
        }

        var count = await Sql.ScalarAsync<long>(source, $"SELECT count(*) FROM {OnSource}", cancellationToken).ConfigureAwait(false);
        if (count != await Sql.ScalarAsync<long>(target, $"SELECT count(*) FROM {Carried}", cancellationToken).ConfigureAwait(false))
        {
            await ForEachPageAsync(target, $"{Carried} m WHERE true", RemoveGoneAsync, cancellationToken).ConfigureAwait(false);
        }

        return Invariant($"{count} large objects: {copied} copied, {removed} removed");

        async Task BringPageAsync(uint[] page) => copied += await BringAsync(source, target, page, cancellationToken).ConfigureAwait(false);

        async Task RemoveGoneAsync(uint[] page)
        {
            var gone = page.Except(await AmongAsync(source, "pg_largeobject_metadata", page, cancellationToken).ConfigureAwait(false))
                .ToList();
            removed += gone.Count == 0 ? 0 : await UnlinkAsync(target, gone, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Creates the target's list when there is something to put in it. In a rollback, what the move had carried counts as carried.
    /// </summary>
    private async Task<bool> RemembersAsync(NpgsqlConnection source, NpgsqlConnection target, bool any, CancellationToken cancellationToken)
    {
        if (_remembers)
        {
            return true;
        }

        var inherits = rollback && await Sql.HasTableAsync(source, Carried, cancellationToken).ConfigureAwait(false);
        if (!any && !inherits && !await Sql.HasTableAsync(target, Carried, cancellationToken).ConfigureAwait(false))
        {
            return false;
        }

        await Sql.ExecuteAsync(target, $"CREATE TABLE IF NOT EXISTS {Carried} (oid oid PRIMARY KEY)", cancellationToken)
            .ConfigureAwait(false);
        if (inherits)
        {
            await ForEachPageAsync(
                source, $"{Carried} m WHERE true", page => RememberAsync(target, page, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        }

        return _remembers = true;
    }

    private async Task<int> BringAsync(NpgsqlConnection source, NpgsqlConnection target, uint[] page, CancellationToken cancellationToken)
    {
        var theirs = (await LargeObjects.ReadAsync(target, page, page, !options.NoOwner, cancellationToken).ConfigureAwait(false))
            .ToDictionary(o => o.Oid);
        var ours = await LargeObjects.ReadAsync(source, page, _horizon is null ? theirs.Keys : page, !options.NoOwner, cancellationToken)
            .ConfigureAwait(false);
        var carried = await AmongAsync(target, Carried, page, cancellationToken).ConfigureAwait(false);
        if (ours.Find(o => theirs.TryGetValue(o.Oid, out var other) && other.Digest != o.Digest && !carried.Contains(o.Oid)) is { } taken)
        {
            throw new PgClusterException(
                Reason.PreflightFailed,
                Invariant($"large object {taken.Oid} already exists in {databases.TargetUri} with different content")
                + " -- remove it there, then run Start-PgSwitchover again");
        }

        var differing = ours.FindAll(o => o != theirs.GetValueOrDefault(o.Oid));
        await SwitchoverSession.BeginApplyAsync(target, durable: true, cancellationToken).ConfigureAwait(false);
        await UnlinkAsync(target, differing.Select(o => o.Oid), cancellationToken).ConfigureAwait(false);
        foreach (var item in differing)
        {
            await LargeObjects.CopyAsync(source, target, item, cancellationToken).ConfigureAwait(false);
        }

        await RememberAsync(target, ours.Select(o => o.Oid), cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(target, "COMMIT", cancellationToken).ConfigureAwait(false);
        _lastSeen.UnionWith(_horizon is null ? [] : ours);
        return differing.Count;
    }
}
