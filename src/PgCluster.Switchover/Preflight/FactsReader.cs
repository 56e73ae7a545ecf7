using System.Net.Sockets;
using System.Security.Cryptography;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Reads from both servers the facts that <see cref="SwitchoverPreflight"/> evaluates. It changes nothing, and every statement has a
/// timeout. A failure to read is recorded as a fact.
/// </summary>
internal static class FactsReader
{
    /// <summary>Table of an earlier run's state, in <see cref="CatalogReader.OwnSchema"/>.</summary>
    public const string StateTable = "state";

    private const int StatementSeconds = 15;

    private static readonly TimeSpan CatalogTimeout = TimeSpan.FromSeconds(60);

    // One row of facts about the server, the database (d) and the session's role (r). ReadServerRow reads its columns by position.
    // max_active_replication_origins exists since PostgreSQL 18. pg_locks shows the two halves of an advisory lock's key as classid and
    // objid.
    private static string Server(long executorLock) => $"""
        SELECT current_setting('server_version_num')::int, current_setting('server_version'), pg_is_in_recovery(),
          current_setting('transaction_read_only')::boolean,
          r.rolname::text, r.rolsuper, r.rolreplication, has_database_privilege(d.oid, 'CREATE'),
          coalesce((SELECT pg_has_role(r.oid, s.oid, 'MEMBER') FROM pg_roles s WHERE s.rolname = 'pg_create_subscription'), false),
          current_setting('wal_level'), current_setting('max_replication_slots')::int, (SELECT count(*)::int FROM pg_replication_slots),
          coalesce(current_setting('max_active_replication_origins', true), current_setting('max_replication_slots'))::int,
          current_setting('max_wal_senders')::int, (SELECT count(*)::int FROM pg_stat_replication),
          current_setting('max_logical_replication_workers')::int,
          current_setting('max_worker_processes')::int, pg_encoding_to_char(d.encoding)::text,
          (SELECT count(*) FROM (SELECT FROM pg_largeobject_metadata LIMIT 1000000) AS l),
          (SELECT count(*)::int FROM pg_stat_activity a WHERE a.backend_type IS NULL AND a.usesysid IS NOT NULL),
          EXISTS (SELECT FROM pg_locks l WHERE l.locktype = 'advisory' AND l.database = d.oid
            AND l.classid = {(uint)(executorLock >> 32)} AND l.objid = {(uint)executorLock} AND l.objsubid = 1
            AND l.granted),
          EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = 'pgcluster_switchover'
            AND c.relname = '{StateTable}'),
          (SELECT count(*)::int FROM pg_subscription WHERE subenabled AND NOT (subdbid = d.oid AND subname LIKE 'pgcluster%')),
          current_setting('max_locks_per_transaction')::int
            * (current_setting('max_connections')::int + current_setting('max_prepared_transactions')::int),
          ARRAY (SELECT name || ' = ' || current_setting(name) FROM pg_settings
            WHERE (name = 'max_slot_wal_keep_size' AND setting <> '-1') OR (name = 'idle_replication_slot_timeout' AND setting <> '0')),
          r.rolsuper OR r.rolbypassrls,
          EXISTS (SELECT FROM pg_replication_slots WHERE datoid = d.oid AND plugin = 'pgoutput' AND slot_name NOT LIKE 'pgcluster\_%')
        FROM pg_database d, pg_roles r WHERE d.datname = current_database() AND r.rolname = current_user
        """;

    // Libraries spell the same encoding in two ways. The provider's columns exist since PostgreSQL 15, and were renamed later.
    private const string Locale = """
        SELECT concat_ws(', ', replace(lower(j ->> 'datcollate'), '.utf-8', '.utf8'),
          CASE WHEN j ->> 'datctype' <> j ->> 'datcollate' THEN 'ctype ' || replace(lower(j ->> 'datctype'), '.utf-8', '.utf8') END,
          CASE j ->> 'datlocprovider' WHEN 'i' THEN 'icu ' WHEN 'b' THEN 'builtin ' END || coalesce(j ->> 'datlocale', j ->> 'daticulocale'))
        FROM pg_database d, to_jsonb(d) AS j WHERE d.datname = current_database()
        """;

    private const string CollationVersion =
        "SELECT coalesce(pg_database_collation_actual_version(oid), '') FROM pg_database WHERE datname = current_database()";

    // For each moved relation: name, kind, whether the role owns it, may create triggers, may read and may write, whether row security
    // hides rows from the role, the tablespace, and whether row security is forced.
    private const string Relations = $"""
        SELECT n.nspname || '.' || c.relname, c.relkind::text, pg_has_role(c.relowner, 'USAGE'),
          CASE WHEN c.relkind = 'S' THEN true ELSE has_table_privilege(c.oid, 'TRIGGER') END,
          has_schema_privilege(n.oid, 'USAGE') AND CASE WHEN c.relkind = 'S' THEN has_sequence_privilege(c.oid, 'SELECT')
            ELSE has_table_privilege(c.oid, 'SELECT') END,
          has_schema_privilege(n.oid, 'USAGE') AND CASE WHEN c.relkind = 'S' THEN has_sequence_privilege(c.oid, 'UPDATE')
            ELSE has_table_privilege(c.oid, 'INSERT') AND has_table_privilege(c.oid, 'UPDATE') AND has_table_privilege(c.oid, 'DELETE')
              AND has_table_privilege(c.oid, 'TRUNCATE') END,
          c.relkind = 'r' AND row_security_active(c.oid), coalesce((SELECT s.spcname::text FROM pg_tablespace s WHERE s.oid = c.reltablespace), ''),
          c.relrowsecurity AND c.relforcerowsecurity
        FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE c.relkind IN ('r', 'S', 'm', 'f') AND c.relpersistence <> 't' AND {CatalogReader.Wanted}
        ORDER BY 1
        """;

    private const string Tables =
        $"SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind = 'r' AND {CatalogReader.Wanted}";

    // The roles that own a moved relation, function, schema or large object, or have privileges on one. The second column is true if the
    // role was granted something on an object of another role. Predefined roles (pg_*) are omitted: they need not be created.
    private const string UsedRoles = $"""
        WITH used (owner, acl) AS (
          SELECT c.relowner, c.relacl FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('r', 'p', 'v', 'm', 'S', 'f')
            AND {CatalogReader.Wanted}
          UNION ALL
          SELECT p.proowner, p.proacl FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
          WHERE n.nspname NOT IN ('pg_catalog', 'information_schema', 'pgcluster_switchover') AND (cardinality(@schemas) = 0 OR n.nspname = ANY (@schemas))
            AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e')
          UNION ALL
          SELECT n.nspowner, n.nspacl FROM pg_namespace n
          WHERE n.nspname NOT IN ('information_schema', 'pgcluster_switchover') AND n.nspname NOT LIKE 'pg\_%'
            AND (cardinality(@schemas) = 0 OR n.nspname = ANY (@schemas))
          UNION SELECT lomowner, lomacl FROM (SELECT * FROM pg_largeobject_metadata WHERE cardinality(@schemas) = 0 LIMIT 1000000) AS m)
        SELECT r.rolname::text, bool_or(u.granted)
        FROM (SELECT owner, false FROM used UNION ALL SELECT a.grantee, a.grantee <> owner FROM used, aclexplode(used.acl) AS a) AS u (role, granted)
          JOIN pg_roles r ON r.oid = u.role
        WHERE r.rolname NOT LIKE 'pg\_%' GROUP BY 1 ORDER BY 1
        """;

    // The columns of moved tables whose type is oid, oidvector or a reg type such as regclass, or an array of oid or of a reg type. An
    // array type's name begins with an underscore.
    private const string OidColumns = $"""
        SELECT n.nspname || '.' || c.relname || '.' || a.attname || ' (' || format_type(a.atttypid, a.atttypmod) || ')'
        FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
          JOIN pg_type t ON t.oid = a.atttypid
        WHERE c.relkind = 'r' AND c.relpersistence <> 't' AND t.oid < 16384 AND (t.typname ~ '^_?reg' OR t.typname IN ('oid', '_oid', 'oidvector'))
          AND {CatalogReader.Wanted}
        ORDER BY 1
        """;

    // ReplicaTriggers.Active supplies the FROM and WHERE clauses, with the trigger g, its table c and the schema n.
    private const string Triggers = $"SELECT n.nspname || '.' || c.relname || '.' || g.tgname FROM {ReplicaTriggers.Active} ORDER BY 1";

    private const string Publications = """
        SELECT 'publication ' || pubname FROM pg_publication WHERE pubname NOT LIKE 'pgcluster%'
        UNION ALL SELECT 'subscription ' || subname FROM pg_subscription
          WHERE subname NOT LIKE 'pgcluster%' AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
        ORDER BY 1
        """;

    // The application's enabled subscriptions s that write to a moved table, each with whether the role may disable it.
    private const string Subscriptions =
        $"SELECT s.subname::text, pg_has_role(s.subowner, 'USAGE') FROM {ApplicationSubscriptions.Enabled} ORDER BY 1";

    // The relations that the patterns of -ExcludeTable match, each with the position of its pattern, counted from 1.
    private const string Exclusions = $"""
        SELECT place::int, n.nspname || '.' || c.relname FROM unnest(@excluded) WITH ORDINALITY AS e (pattern, place)
          JOIN (pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace) ON n.nspname || '.' || c.relname LIKE pattern
        WHERE c.relkind IN ('r', 'S', 'm') AND {SchemaOutline.WantedSchema} ORDER BY 2
        """;

    private const string WraparoundVacuums = """
        SELECT v.relid::regclass::text FROM pg_stat_progress_vacuum v JOIN pg_stat_activity a USING (pid)
        WHERE v.datname = current_database() AND a.query LIKE '%(to prevent wraparound)' ORDER BY 1
        """;

    private const string Logins = "SELECT rolname::text, hashtext(concat(rolpassword))::text FROM pg_authid WHERE rolcanlogin";

    private const string SchemaNames =
        "SELECT nspname::text FROM pg_namespace WHERE nspname <> 'information_schema' AND nspname NOT LIKE 'pg\\_%' ORDER BY 1";

    private const string LongestTransaction = """
        SELECT pid::text, coalesce(datname::text, ''), coalesce(usename::text, ''), extract(epoch FROM clock_timestamp() - xact_start)::float8
        FROM pg_stat_activity
        WHERE xact_start IS NOT NULL AND backend_type = 'client backend' AND application_name <> current_setting('application_name')
        ORDER BY xact_start LIMIT 1
        """;

    private const string Prepared =
        "SELECT gid, database::text, owner::text, extract(epoch FROM clock_timestamp() - prepared)::float8 FROM pg_prepared_xacts "
            + "ORDER BY prepared";

    private const string Sessions = """
        SELECT coalesce(application_name, ''), usename::text, count(*)::int FROM pg_stat_activity
        WHERE datname = current_database() AND usename IS NOT NULL AND coalesce(backend_type, 'client backend') = 'client backend'
          AND application_name <> current_setting('application_name')
        GROUP BY 1, 2 ORDER BY 1, 2
        """;

    /// <summary>Reads both servers.</summary>
    /// <param name="options">The options of the move.</param>
    /// <param name="applicationName">The application_name to use. Other sessions with this name count as the move's own.</param>
    /// <param name="time">The clock for the timeouts.</param>
    public static async Task<SwitchoverFacts> ReadAsync(
        SwitchoverOptions options, SwitchoverLimits limits, string applicationName, TimeProvider time, CancellationToken cancellationToken)
    {
        var (sourceUri, sourceProblem) = Parse(options.SourceUri);
        var (targetUri, targetProblem) = Parse(options.TargetUri);
        var source = sourceUri is null ? null : SwitchoverDatabases.Build(sourceUri, applicationName);
        var target = targetUri is null ? null : SwitchoverDatabases.Build(targetUri, applicationName);
        try
        {
            var sides = await Task.WhenAll(
                SideAsync(source, sourceUri, sourceProblem, options, limits, time, cancellationToken),
                SideAsync(target, targetUri, targetProblem, options, limits, time, cancellationToken)).ConfigureAwait(false);
            var sourceFacts = sides[0] with { UriForOtherProblem = ProblemOf(options.SourceUriForTarget) };
            var targetFacts = sides[1] with { UriForOtherProblem = ProblemOf(options.TargetUriForSource) };
            var facts = new SwitchoverFacts(sourceFacts, targetFacts);
            if (options.CopySchema)
            {
                var tool = await SchemaTool.FindAsync(sourceFacts.Major, targetFacts.Major, time, cancellationToken).ConfigureAwait(false);
                facts = facts with { DumpMajor = tool?.Major };
            }

            if (source is null || target is null || sides.Any(s => s.Problem != DatabaseProblem.None))
            {
                return facts;
            }

            return await CompareSidesAsync(source, target, facts, options, time, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            foreach (var database in new[] { source, target }.OfType<NpgsqlDataSource>())
            {
                await database.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private static string ProblemOf(string? optionalUri) => optionalUri is null ? "" : Parse(optionalUri).Problem;

    private static (LibpqUri? Uri, string Problem) Parse(string text)
    {
        try
        {
            return (LibpqUri.Parse(text), "");
        }
        catch (PgClusterException e) when (e.Reason == Reason.InvalidArgument)
        {
            return (null, e.Message);
        }
    }

    private static async Task<DatabaseFacts> SideAsync(
        NpgsqlDataSource? database, LibpqUri? uri, string problem, SwitchoverOptions options, SwitchoverLimits limits, TimeProvider time,
        CancellationToken cancellationToken)
    {
        if (database is null || uri is null)
        {
            return new DatabaseFacts { Problem = DatabaseProblem.Uri, ProblemText = problem };
        }

        var facts = new DatabaseFacts { Address = uri.ToString(), LacksHost = uri.LacksHost };
        using var deadline = new TimeLimit(CatalogTimeout, time, cancellationToken);
        try
        {
            facts = await DetectPoolerAsync(database, facts, deadline.Token).ConfigureAwait(false);

            // Behind a pooler that changes backends, the other facts would not be reliable.
            if (facts.BackendChanges)
            {
                return facts;
            }

            return await ReadSideAsync(database, facts, options, limits, deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return facts with
            {
                Problem = DatabaseProblem.Unreachable,
                ProblemText = Invariant($"could not read the system catalogs within {CatalogTimeout.TotalSeconds:0} s")
            };
        }
        catch (PgClusterException e) when (e.Reason == Reason.AccessDenied)
        {
            return facts with { Problem = DatabaseProblem.Untrusted, ProblemText = e.Message };
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or SocketException)
        {
            return Failed(facts, e);
        }
    }

    private static DatabaseFacts Failed(DatabaseFacts facts, Exception e)
    {
        if (e is PostgresException { SqlState: var state, MessageText: var text })
        {
            const string InvalidAuthorizationClass = "28";
            var isDenied = state.StartsWith(InvalidAuthorizationClass, StringComparison.Ordinal)
                || state is PostgresErrorCodes.InvalidCatalogName or PostgresErrorCodes.InsufficientPrivilege;
            return facts with
            {
                Problem = isDenied ? DatabaseProblem.Denied : DatabaseProblem.Unreachable,
                ProblemText = $"{text} ({state})",
            };
        }

        // Without a network error as its cause, Npgsql aborted the login: it had no password, or the requested protection was missing.
        var isLoginAborted = e is NpgsqlException { InnerException: null };
        return facts with
        {
            Problem = isLoginAborted ? DatabaseProblem.Denied : DatabaseProblem.Unreachable,
            ProblemText = DriverError.Describe(e),
        };
    }

    private static async Task<DatabaseFacts> DetectPoolerAsync(
        NpgsqlDataSource database, DatabaseFacts facts, CancellationToken cancellationToken)
    {
        var first = await database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var firstGuard = first.ConfigureAwait(false);
        var second = await database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var secondGuard = second.ConfigureAwait(false);
        return facts with
        {
            BackendChanges = await SessionDefaults.ShareBackendsAsync(first, second, cancellationToken).ConfigureAwait(false),
            Relayed = await SessionDefaults.IsRelayedAsync(first, cancellationToken).ConfigureAwait(false),
        };
    }

    /// <summary>Adds the row of the query <see cref="Server"/> to the facts, and returns whether the move's state table exists.</summary>
    private static (DatabaseFacts Facts, bool HasStateTable) ReadServerRow(NpgsqlDataReader row, DatabaseFacts facts)
    {
        var hasStateTable = row.GetBoolean(21);
        var withServer = facts with
        {
            VersionNumber = row.GetInt32(0),
            Version = row.GetString(1),
            InRecovery = row.GetBoolean(2),
            ReadOnly = row.GetBoolean(3),
            User = row.GetString(4),
            Superuser = row.GetBoolean(5),
            Replication = row.GetBoolean(6),
            CanCreate = row.GetBoolean(7),
            CanSubscribe = row.GetBoolean(8),
            WalLevel = row.GetString(9),
            MaxSlots = row.GetInt32(10),
            UsedSlots = row.GetInt32(11),
            MaxOrigins = row.GetInt32(12),
            MaxSenders = row.GetInt32(13),
            UsedSenders = row.GetInt32(14),
            MaxApplyWorkers = row.GetInt32(15),
            MaxWorkers = row.GetInt32(16),
            Encoding = row.GetString(17),
            LargeObjects = row.GetInt64(18),
            HiddenSessions = row.GetInt32(19),
            RunLocked = row.GetBoolean(20),
            UsedApplyWorkers = row.GetInt32(22),
            MaxLocks = row.GetInt32(23),
            SlotLimits = row.GetFieldValue<string[]>(24),
            BypassesRowSecurity = row.GetBoolean(25),
            HasSubscribers = row.GetBoolean(26),
        };
        return (withServer, hasStateTable);
    }

    private static async Task<DatabaseFacts> ReadSideAsync(
        NpgsqlDataSource database, DatabaseFacts facts, SwitchoverOptions options, SwitchoverLimits limits,
        CancellationToken cancellationToken)
    {
        var connection = await database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var connectionGuard = connection.ConfigureAwait(false);
        var hasStateTable = false;

        // The query returns exactly one row.
        foreach (var server in await ListAsync(Server(limits.ExecutorLock), row => ReadServerRow(row, facts)).ConfigureAwait(false))
        {
            facts = server.Facts;
            hasStateTable = server.HasStateTable;
        }

        // The remaining queries need PostgreSQL 12 or later.
        if (facts.VersionNumber < 120000)
        {
            return facts;
        }

        // ExistsAsync throws if an ordinary role controls the schema of a superuser's move, so it must precede any read of the state table.
        var hasOwnSchema = await OwnSchema.ExistsAsync(connection, cancellationToken).ConfigureAwait(false);
        var hasState = hasStateTable && hasOwnSchema;
        var relations = await ListAsync(Relations, row => (
            Name: row.GetString(0), Kind: row.GetString(1), Owned: row.GetBoolean(2), Trigger: row.GetBoolean(3), Read: row.GetBoolean(4),
            Write: row.GetBoolean(5), Hides: row.GetBoolean(6), Tablespace: row.GetString(7), Forced: row.GetBoolean(8)))
            .ConfigureAwait(false);

        // Kind is pg_class.relkind. The contents of tables (r) and sequences (S) are moved. Those of materialized views (m) and foreign
        // tables (f) are not.
        var moved = relations.Where(r => r.Kind is "r" or "S").ToList();
        var catalog = await CatalogReader.ReadAsync(database, options, cancellationToken).ConfigureAwait(false);
        var roles = await FlaggedAsync(UsedRoles).ConfigureAwait(false);
        var subscriptions = await FlaggedAsync(Subscriptions).ConfigureAwait(false);
        var excluded = await ListAsync(Exclusions, row => (Pattern: options.ExcludedTables[row.GetInt32(0) - 1], Name: row.GetString(1)))
            .ConfigureAwait(false);
        return facts with
        {
            State = hasState
                ? (await NamesAsync($"SELECT current_state::text FROM {CatalogReader.OwnSchema}.{StateTable}").ConfigureAwait(false))
                    .FirstOrDefault("")
                : "",
            CanSetReplicationRole = await CanSetReplicationRoleAsync(connection, cancellationToken).ConfigureAwait(false),
            Locale = (await NamesAsync(Locale).ConfigureAwait(false))[0],
            CollationVersion = facts.Major >= 15 ? (await NamesAsync(CollationVersion).ConfigureAwait(false))[0] : "",
            Extensions = await PairsAsync("SELECT extname::text, extversion FROM pg_extension").ConfigureAwait(false),
            AvailableExtensions = await PairsAsync(
                "SELECT name::text, default_version FROM pg_available_extensions WHERE default_version IS NOT NULL")
                .ConfigureAwait(false),
            Roles = await NamesAsync("SELECT rolname::text FROM pg_roles ORDER BY 1").ConfigureAwait(false),
            Logins = facts.Superuser ? await PairsAsync(Logins).ConfigureAwait(false) : facts.Logins,
            UsedRoles = [.. roles.Select(r => r.Name)],
            Grantees = [.. roles.Where(r => r.Flag).Select(r => r.Name)],
            Subscriptions = [.. subscriptions.Select(s => s.Name)],
            ForeignSubscriptions = [.. subscriptions.Where(s => !s.Flag).Select(s => s.Name)],
            AllTablePublications = await NamesAsync("SELECT pubname::text FROM pg_publication WHERE puballtables ORDER BY 1")
                .ConfigureAwait(false),
            Excluded = [.. excluded.Select(e => e.Name).Distinct()],
            UnmatchedExclusions = [.. options.ExcludedTables.Except(excluded.Select(e => e.Pattern))],
            WraparoundVacuums = await NamesAsync(WraparoundVacuums).ConfigureAwait(false),
            ForcedRowSecurity = [.. moved.Where(r => r.Forced).Select(r => r.Name)],
            Schemas = await NamesAsync(SchemaNames).ConfigureAwait(false),
            Catalog = catalog,
            Changes = hasState
                ? await SchemaOutline.SinceKeptAsync(connection, catalog.Outline, cancellationToken).ConfigureAwait(false)
                : null,
            Settings = await DatabaseSettings.ReadAsync(database, cancellationToken).ConfigureAwait(false),
            NotOwned = [.. moved.Where(r => r.Kind == "r" && !r.Owned).Select(r => r.Name)],
            NoTrigger = [.. moved.Where(r => !r.Trigger).Select(r => r.Name)],
            NotReadable = [.. moved.Where(r => !r.Read).Select(r => r.Name)],
            NotWritable = [.. moved.Where(r => !r.Write).Select(r => r.Name)],
            RowSecurity = [.. moved.Where(r => r.Hides).Select(r => r.Name)],
            MaterializedViews = [.. relations.Where(r => r.Kind == "m").Select(r => r.Name)],
            ForeignTables = [.. relations.Where(r => r.Kind == "f").Select(r => r.Name)],
            Tablespaces = [.. relations.Select(r => r.Tablespace).Where(t => t.Length > 0).Distinct()],
            WorkerCode = options.Engine == SwitchoverEngine.Changelog
                ? WorkerCode.None
                : (await ListAsync(WorkerCode.Query(Tables), WorkerCode.Read).ConfigureAwait(false))[0],
            OrdinaryCode = options.NoOwner ? await NamesAsync(AdoptedCode.Objects).ConfigureAwait(false) : [],
            OidColumns = await NamesAsync(OidColumns).ConfigureAwait(false),
            EventTriggers = await NamesAsync(EventTriggers.Firing).ConfigureAwait(false),
            ReplicaTriggers = await NamesAsync(Triggers).ConfigureAwait(false),
            Publications = await NamesAsync(Publications).ConfigureAwait(false),
            LongestTransaction = (await ListAsync(LongestTransaction, Transaction).ConfigureAwait(false)).FirstOrDefault(),
            Prepared = await ListAsync(Prepared, Transaction).ConfigureAwait(false),
            Sessions = await ListAsync(Sessions, row => new SessionFacts(row.GetString(0), row.GetString(1), row.GetInt32(2)))
                .ConfigureAwait(false),
        };

        Task<List<T>> ListAsync<T>(string sql, Func<NpgsqlDataReader, T> read) =>
            FactsReader.ListAsync(connection, sql, options, read, cancellationToken);

        Task<List<string>> NamesAsync(string sql) => ListAsync(sql, row => row.GetString(0));

        // The flag is the query's second column: "is a grantee" for UsedRoles, and "the role can disable it" for Subscriptions.
        Task<List<(string Name, bool Flag)>> FlaggedAsync(string sql) => ListAsync(sql, row => (row.GetString(0), row.GetBoolean(1)));

        async Task<IReadOnlyDictionary<string, string>> PairsAsync(string sql) =>
            (await ListAsync(sql, row => (row.GetString(0), row.GetString(1))).ConfigureAwait(false))
                .ToDictionary(p => p.Item1, p => p.Item2);
    }

    /// <summary>
    /// Reads the facts that involve both databases: whether they are the same, whether they can reach each other, and whether the target's
    /// tables are empty.
    /// </summary>
    private static async Task<SwitchoverFacts> CompareSidesAsync(
        NpgsqlDataSource source, NpgsqlDataSource target, SwitchoverFacts facts, SwitchoverOptions options, TimeProvider time,
        CancellationToken cancellationToken)
    {
        // The side to which the catch block attributes an error: first the source, and the target once the work on it begins.
        var side = facts.Source;
        try
        {
            var holder = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            await using var holderGuard = holder.ConfigureAwait(false);
            var logical = options.Engine != SwitchoverEngine.Changelog;

            // "from" and "to" are the facts of the source and the target, to which each trial adds its result. The trial of the rows is
            // skipped for a superuser in a read-only database, whom OwnerReader cannot protect. The check SourceWritable fails for such a
            // source.
            var from = facts.Source;
            var canReadSafely = from is not { Superuser: true, ReadOnly: true };
            if (from.Catalog.Tables.Count > 0 && canReadSafely)
            {
                from = await Trials.OfRowsAsync(holder, from, options, cancellationToken).ConfigureAwait(false);
            }

            if (options.CopySchema && from.Catalog.ForeignKeys.Count > 0)
            {
                facts = facts with { Orphans = await Orphans.FindAsync(holder, options, time, cancellationToken).ConfigureAwait(false) };
            }

            if (logical && options.WayBack)
            {
                from = await Trials.OfSubscriptionAsync(
                    holder, from, facts.Target, options.TargetUri, options.TargetUriForSource, cancellationToken)
                    .ConfigureAwait(false);
            }

            // Both URIs name the same database if an advisory lock with a random key, taken in the source, is visible in the target. The
            // lock belongs to a transaction, so that it is released even behind a pooler.
            var transaction = await holder.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
            await using var transactionGuard = transaction.ConfigureAwait(false);
            var key = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(8)) & long.MaxValue;
            await Sql.ExecuteAsync(holder, Invariant($"SELECT pg_advisory_xact_lock({key})"), cancellationToken).ConfigureAwait(false);

            side = facts.Target;
            var connection = await target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            await using var connectionGuard = connection.ConfigureAwait(false);
            var isSameDatabase = await Sql.ScalarAsync<bool>(
                connection,
                Invariant($"""
                    SELECT EXISTS (SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.database WHERE d.datname = current_database()
                      AND l.locktype = 'advisory' AND l.objsubid = 1 AND (l.classid::bigint << 32 | l.objid::bigint) = {key})
                    """),
                cancellationToken).ConfigureAwait(false);
            var to = facts.Target;
            if (logical)
            {
                to = await Trials.OfSubscriptionAsync(
                    connection, to, from, options.SourceUri, options.SourceUriForTarget, cancellationToken).ConfigureAwait(false);
            }

            return facts with
            {
                SameDatabase = isSameDatabase,
                RoleProblem = options.CopyRoles ? await Trials.OfRolesAsync(source, target, cancellationToken).ConfigureAwait(false) : null,
                Source = from,
                Target = to with { NotEmpty = await NotEmptyAsync(connection, facts, cancellationToken).ConfigureAwait(false) },
            };
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or SocketException)
        {
            var failed = Failed(side, e);
            return ReferenceEquals(side, facts.Source) ? facts with { Source = failed } : facts with { Target = failed };
        }
    }

    private static async Task<IReadOnlyList<string>> NotEmptyAsync(
        NpgsqlConnection connection, SwitchoverFacts facts, CancellationToken cancellationToken)
    {
        // An extension's table counts as empty if it has only the extension's own rows, so its filter selects the rows that users have
        // added. The filter of any other table is null, which adds nothing to the query.
        var rowFilters = facts.Target.Catalog.Tables.ToDictionary(t => t.Name, t => t.UsersRows);
        var unreadable = facts.Target.NotReadable.ToHashSet(StringComparer.Ordinal);
        var found = new List<string>();

        // OwnerReader cannot protect a superuser in a read-only database. The check TargetWritable fails for such a target.
        if (facts.Target is { Superuser: true, ReadOnly: true })
        {
            return found;
        }

        var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = transaction.ConfigureAwait(false);
        await Sql.ExecuteAsync(connection, Invariant($"SET LOCAL statement_timeout = '{StatementSeconds}s'"), cancellationToken)
            .ConfigureAwait(false);
        var tables = facts.Source.Catalog.Tables.Select(t => t.Name).Where(n => rowFilters.ContainsKey(n) && !unreadable.Contains($"{n}"));
        foreach (var table in tables)
        {
            var query = $"SELECT 1 AS one FROM ONLY {table.Sql} {rowFilters[table]} LIMIT 1";
            found.AddRange(await OwnerReader.QueryAsync(connection, query, _ => $"{table}", cancellationToken).ConfigureAwait(false));
        }

        return found;
    }

    private static async Task<bool> CanSetReplicationRoleAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        try
        {
            await ListAsync(connection, "SET LOCAL session_replication_role = replica", null, _ => true, cancellationToken)
                .ConfigureAwait(false);
            return true;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            return false;
        }
    }

    /// <summary>Runs a query in its own transaction, so that its settings do not affect later queries.</summary>
    internal static async Task<List<T>> ListAsync<T>(
        NpgsqlConnection connection, string sql, SwitchoverOptions? options, Func<NpgsqlDataReader, T> read,
        CancellationToken cancellationToken)
    {
        var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using var transactionGuard = transaction.ConfigureAwait(false);
        await Sql.ExecuteAsync(
            connection,
            Invariant($"SET LOCAL statement_timeout = '{StatementSeconds}s'; {SessionDefaults.UseSystemPath}; SET LOCAL jit = off"),
            cancellationToken)
            .ConfigureAwait(false);
        return await Sql.QueryAsync(connection, options is null ? sql : CatalogReader.WithValues(sql, options), read, cancellationToken)
            .ConfigureAwait(false);
    }

    private static TransactionFacts Transaction(NpgsqlDataReader row) =>
        new(row.GetString(0), row.GetString(1), row.GetString(2), row.GetDouble(3));
}
