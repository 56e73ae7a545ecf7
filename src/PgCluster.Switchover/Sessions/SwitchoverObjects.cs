using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// What a switchover keeps inside a database: schema pgcluster_switchover with state (one row: who is in charge), log (the messages) and
/// marker. Made and removed with nothing more than CREATE on the database; PostgreSQL 12 and newer.
/// </summary>
internal static class SwitchoverObjects
{
    /// <summary>The schema, never to be copied.</summary>
    public const string Schema = SwitchoverSql.Schema;

    // Two that make the same schema at once would fail on each other: the lock lets them take turns.
    private const string CreateSchema = "select pg_catalog.pg_advisory_xact_lock(4371); create schema if not exists pgcluster_switchover";

    private const string Install = """
        create table if not exists pgcluster_switchover.state (
            ok boolean primary key default true check (ok),
            current_state text not null default 'idle' check (current_state in ('idle', 'in_progress', 'use_next_db')),
            db_id uuid not null,
            run_id uuid,
            definition jsonb,
            changed_at timestamptz not null default now());
        create table if not exists pgcluster_switchover.log (
            id bigint primary key,
            at timestamptz not null default now(),
            data jsonb not null);
        create table if not exists pgcluster_switchover.marker (
            run_id uuid primary key,
            at timestamptz not null default now());
        """;

    // The roles that could dump the database before: its owner, and those that can read every row of every table. Members inherit the
    // grant.
    private const string Share = """
        with tables as (select c.* from pg_class c join pg_namespace n on n.oid = c.relnamespace
          where relkind in ('r', 'p') and nspname !~ '^pg_' and nspname not in ('information_schema', 'pgcluster_switchover')),
        readers as (
          select r.oid, rolname from pg_roles r where not rolsuper and (r.oid = (select datdba from pg_database where datname = current_database())
            or (exists (select from tables) and not exists (select from tables t where not has_table_privilege(r.oid, t.oid, 'SELECT')
              or (relrowsecurity and not rolbypassrls and not pg_has_role(r.oid, relowner, 'USAGE')))))),
        grantees (list) as (
          select case when (select bool_and(has_table_privilege('public', oid, 'SELECT') and not relrowsecurity) from tables) then 'public'
            else string_agg(quote_ident(rolname), ', ') end
          from readers r where not has_schema_privilege(r.oid, 'pgcluster_switchover', 'USAGE')
            and not exists (select from readers o where o.oid <> r.oid and pg_has_role(r.oid, o.oid, 'USAGE')))
        select format('grant usage on schema %1$s to %2$s; grant select on all tables in schema %1$s to %2$s;
          grant select on all sequences in schema %1$s to %2$s; alter default privileges in schema %1$s grant select on tables to %2$s;
          alter default privileges in schema %1$s grant select on sequences to %2$s', 'pgcluster_switchover', list)
        from grantees where list is not null
        """;

    private const string WorkTables = """
        select 'drop table ' || string_agg(format('%I.%I', schemaname, tablename), ', ') from pg_tables
        where schemaname = 'pgcluster_switchover' and tablename not in ('state', 'log')
        """;

    /// <summary>Makes what is missing; what is there stays as it is.</summary>
    /// <param name="connection">An open connection outside a transaction.</param>
    /// <param name="cancellationToken">Ends it; nothing is left half made.</param>
    /// <exception cref="PgClusterException">As <see cref="OwnSchema.ExistsAsync"/>.</exception>
    public static async Task InstallAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        var transaction = await connection.BeginTransactionAsync(System.Data.IsolationLevel.ReadCommitted, cancellationToken)
            .ConfigureAwait(false);
        await using var guard = transaction.ConfigureAwait(false);
        await Sql.ExecuteAsync(connection, CreateSchema, cancellationToken).ConfigureAwait(false);
        await OwnSchema.ExistsAsync(connection, cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(
            connection,
            [
                .. Install.Split(';', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries),

                // The id comes from here: gen_random_uuid() is there from version 13 on only.
                $"insert into pgcluster_switchover.state (db_id) values ('{Guid.NewGuid()}') on conflict do nothing",
                OwnSchema.RevokeDefaults(connection),
            ],
            cancellationToken).ConfigureAwait(false);
        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Lets those who could dump the database read this schema too, so that their pg_dump still works.</summary>
    public static Task<bool> ShareAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        Sql.ExecuteGeneratedAsync(connection, Share, cancellationToken);

    /// <summary>Drops the tables that the gate and the status do not read.</summary>
    public static Task DropWorkTablesAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        Sql.ExecuteGeneratedAsync(connection, WorkTables, cancellationToken);

    /// <summary>The row; null when nothing is installed.</summary>
    public static async Task<SwitchoverStateRow?> ReadAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        // Asked first, and apart: a missing table would break the caller's transaction and stand in the server's log as an error.
        const string HasState = "select pg_catalog.to_regclass('pgcluster_switchover.state') is not null";
        var there = await OwnSchema.ExistsAsync(connection, cancellationToken).ConfigureAwait(false)
            && await Sql.ScalarAsync<bool>(connection, HasState, cancellationToken).ConfigureAwait(false);
        return !there ? null : (await Sql.QueryAsync(
            connection, "select current_state, db_id, run_id, definition::pg_catalog.text from pgcluster_switchover.state",
            row => new SwitchoverStateRow(
                SwitchoverSql.ToPointer(row.GetString(0)), row.GetGuid(1), row.IsDBNull(2) ? null : row.GetGuid(2),
                row.IsDBNull(3) ? null : row.GetString(3)),
            cancellationToken).ConfigureAwait(false)).FirstOrDefault();
    }

    /// <summary>Moves the pointer, in the caller's transaction when there is one.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.SwitchoverNotReady"/>: it does not stand where it should.</exception>
    public static async Task MoveAsync(
        NpgsqlConnection connection, SwitchoverPointer from, SwitchoverPointer to, CancellationToken cancellationToken)
    {
        var (was, next) = (SwitchoverSql.NameOf(from), SwitchoverSql.NameOf(to));
        var move = $"update pgcluster_switchover.state set current_state = '{next}', changed_at = now() where current_state = '{was}'";
        if (await Sql.ExecuteAsync(connection, move, cancellationToken).ConfigureAwait(false) != 1)
        {
            throw new PgClusterException(
                Reason.SwitchoverNotReady, $"could not change the state of the move to {next}: the current state is not {was}");
        }
    }

    /// <summary>Sets what is to be moved, and under which run.</summary>
    public static Task<int> DefineAsync(
        NpgsqlConnection connection, Guid? runId, string? definition, CancellationToken cancellationToken) => Sql.ExecuteAsync(
            connection, "update pgcluster_switchover.state set run_id = @run, definition = @definition::jsonb, changed_at = now()",
            cancellationToken,
            ("run", runId), ("definition", definition));

    /// <summary>Connections to this database by their application_name, this one included.</summary>
    public static Task<List<ObservedConnection>> ReadConnectionsAsync(
        NpgsqlConnection connection, bool isNext, CancellationToken cancellationToken) =>
        Sql.QueryAsync(
            connection,
            "select coalesce(application_name, ''), count(*)::int from pg_stat_activity where datname = current_database() group by 1",
            row => new ObservedConnection(row.GetString(0), isNext, row.GetInt32(1)), cancellationToken);
}

/// <summary>The one row of pgcluster_switchover.state.</summary>
/// <param name="Pointer">Whether this database is in charge.</param>
/// <param name="DbId">The id of the database itself, whatever URL leads to it.</param>
/// <param name="RunId">The run it takes part in; null when none.</param>
/// <param name="Definition">What is to be moved where, as JSON; null when nothing is defined. Never a secret.</param>
internal sealed record SwitchoverStateRow(SwitchoverPointer Pointer, Guid DbId, Guid? RunId, string? Definition)
{
    internal bool WasLeft => Pointer == SwitchoverPointer.UseNextDb;

    internal SwitchoverDefinition? Defined => SwitchoverDefinition.FromJson(Definition);

    /// <summary>
    /// True when it counts as left although it takes writes: a rollback has opened it, and has not flipped the other pointer.
    /// </summary>
    internal bool IsOpenedEarly { get; private init; }

    internal SwitchoverStateRow Beside(SwitchoverStateRow other) =>
        !WasLeft && !other.WasLeft && RunId == other.RunId
        && Defined is { Rollback: true, Arrived: true } && other.Defined is { Rollback: true, Arrived: false }
            ? this with { Pointer = SwitchoverPointer.UseNextDb, IsOpenedEarly = true }
            : this;
}

/// <summary>Names of the database objects, and what their absence looks like.</summary>
internal static class SwitchoverSql
{
    internal const string Schema = "pgcluster_switchover";
    internal const string Channel = "pgcluster_switchover";
    internal const string UndefinedTable = "42P01";
    internal const string LockNotAvailable = "55P03";
    internal const string NotPrepared = $"the database is not prepared for a move: it has no schema {Schema} -- run New-PgSwitchover";

    internal static string NameOf(SwitchoverPointer pointer) => pointer switch
    {
        SwitchoverPointer.InProgress => "in_progress",
        SwitchoverPointer.UseNextDb => "use_next_db",
        _ => "idle",
    };

    internal static SwitchoverPointer ToPointer(string name) => name switch
    {
        "idle" => SwitchoverPointer.Idle,
        "in_progress" => SwitchoverPointer.InProgress,
        "use_next_db" => SwitchoverPointer.UseNextDb,
        _ => throw new PgClusterException(
            Reason.InvalidConfiguration, $"{Schema}.state contains the unknown state '{name}'"),
    };
}
