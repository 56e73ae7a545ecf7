using System.Text.Json;
using Npgsql;
using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine;
using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Adapters.MajorUpgrade;

/// <summary>Reads an <see cref="UpgradeSurvey"/> from the running primary.</summary>
internal sealed class UpgradeSurveyor(ServerInstance server, ServerSql db)
{
    private const string SlotsSql = """
        SELECT slot_name AS name, active AS is_active, plugin, database, two_phase FROM pg_replication_slots WHERE NOT temporary
        """;

    // The keys are the properties of UpgradeSurvey. The query returns no row unless the agent's role is a superuser.
    // - The FROM clause selects the role with OID 10, which is the superuser that initdb has created. It also defines archiver, the text of
    // archive_command and archive_library.
    // - stored_settings has the settings of ALTER ROLE and ALTER DATABASE, without those of extensions, whose names contain a dot.
    // - converted_names has the databases with a non-ASCII name and another encoding than template1. pg_restore would convert those names.
    // - has_unversioned_archive is true for an archiver that is not the agent's, and does not mention PG_VERSION.
    private const string ClusterSql = $"""
        SELECT json_build_object(
            'superuser', rolname, 'superuser_can_log_in', rolcanlogin, 'prepared_transactions', (SELECT count(*) FROM pg_prepared_xacts),
            'format', (
                SELECT json_build_object(
                    'encoding', pg_encoding_to_char(encoding), 'collate', datcollate, 'ctype', datctype,
                    'has_checksums', current_setting('data_checksums')::boolean,
                    'segment_megabytes', pg_size_bytes(current_setting('wal_segment_size')) >> 20)
                FROM pg_database WHERE datname = 'template0'),
            'databases', (
                SELECT json_agg(json_build_object('name', datname) ORDER BY datname) FROM pg_database WHERE datname <> 'template0'),
            'slots', (SELECT coalesce(json_agg(s), '[]') FROM ({SlotsSql}) s),
            'stored_settings', (
                SELECT json_object_agg(name, owners) FROM (
                    SELECT name, string_agg(
                        coalesce('role ' || nullif(setrole, 0)::regrole, 'all roles') || coalesce(' in database ' || datname, ''), ', ')
                    FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase,
                        unnest(setconfig) AS item, split_part(item, '=', 1) AS name
                    WHERE name NOT LIKE '%.%' GROUP BY name) AS stored (name, owners)),
            'converted_names', (
                SELECT json_agg(d.datname) FROM pg_database d JOIN pg_database t ON t.datname = 'template1' AND t.encoding <> d.encoding
                WHERE d.datname ~ '[^[:ascii:]]' AND pg_char_to_encoding('SQL_ASCII') NOT IN (d.encoding, t.encoding)),
            'configured_settings', (
                SELECT json_object_agg(name, setting) FROM (
                    SELECT DISTINCT ON (name) name, setting FROM pg_file_settings
                    WHERE name IN ('max_locks_per_transaction', 'jit') ORDER BY name, seqno DESC) AS files),
            'nonstandard_strings', (
                SELECT json_agg(coalesce('role ' || nullif(setrole, 0)::regrole, 'all roles') || coalesce(' in database ' || datname, ''))
                FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) AS item
                WHERE CASE WHEN split_part(item, '=', 1) = 'standard_conforming_strings' THEN NOT split_part(item, '=', 2)::boolean END),
            'authentication_methods', (SELECT json_agg(DISTINCT auth_method) FROM pg_hba_file_rules WHERE auth_method IS NOT NULL),
            'lock_slots', current_setting('max_locks_per_transaction')::bigint * current_setting('max_connections')::int,
            'archives', current_setting('archive_mode') <> 'off' AND archiver <> '',
            'has_unversioned_archive', current_setting('archive_mode') <> 'off' AND archiver !~ '^$|PG_VERSION|{PgBackRest.OwnCommandMark}',
            'archives_to_stanza', archiver ~ 'pgbackrest',
            'has_restore_command', current_setting('restore_command') <> '' AND archiver !~ 'pgbackrest')::text
        FROM pg_roles, concat(current_setting('archive_command'), current_setting('archive_library', true)) AS archiver
        WHERE oid = 10 AND current_setting('is_superuser') = 'on'
        """;

    // The keys are the properties of SurveyedDatabase. OIDs from 16384 on are the users' objects. icu_locales has the ICU locale of the
    // database, and those of the collations that an index uses. The columns for these locales have different names in each version, so the
    // rows are read through to_jsonb.
    private const string DatabaseSql = """
        SELECT json_build_object(
            'name', datname,
            'relations', (SELECT count(*) FROM pg_class WHERE oid >= 16384),
            'tables', (SELECT count(*) FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p')),
            'large_objects', (SELECT count(*) FROM pg_largeobject_metadata),
            'catalog_bytes', (
                SELECT sum(pg_total_relation_size(oid))::bigint FROM pg_class
                WHERE oid < 16384 AND relkind = 'r' AND relname <> 'pg_largeobject'),
            'extensions', (SELECT json_object_agg(extname, extversion) FROM pg_extension),
            'libraries', (SELECT json_agg(DISTINCT probin) FROM pg_proc WHERE oid >= 16384 AND probin IS NOT NULL),
            'subscriptions', (SELECT json_object_agg(subname, subenabled) FROM pg_subscription WHERE subdbid = d.oid),
            'icu_locales', (
                SELECT jsonb_object_agg(locale, coalesce(version, '')) FROM (
                    SELECT coalesce(j ->> 'datlocale', j ->> 'daticulocale'), j ->> 'datcollversion'
                    FROM to_jsonb(d) AS j WHERE j ->> 'datlocprovider' = 'i'
                    UNION
                    SELECT coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate'), collversion
                    FROM pg_collation c, to_jsonb(c) AS j
                    WHERE collprovider = 'i' AND c.oid IN (SELECT unnest(indcollation::oid[]) FROM pg_index)
                ) AS used (locale, version)))::text
        FROM pg_database d WHERE datname = current_database()
        """;

    private static readonly TimeSpan QueryTimeout = TimeSpan.FromMinutes(5);

    internal async Task<UpgradeSurvey> ReadAsync(CancellationToken cancellationToken)
    {
        var survey = await ReadServerAsync(cancellationToken);
        List<SurveyedDatabase> databases = [];
        foreach (var database in survey.Databases)
        {
            databases.Add(await ReadDatabaseAsync(database, cancellationToken));
        }

        return survey with { Databases = databases };
    }

    /// <summary>
    /// Like <see cref="ReadAsync"/>, but throws if the schema cannot be restored safely. The first steps of an upgrade use it, so that they
    /// fail before clients wait. The plan has the same check, but may be hours old.
    /// </summary>
    /// <exception cref="PgClusterException">An ordinary role's code could run as a superuser, or a database is unreadable.</exception>
    internal async Task<UpgradeSurvey> ReadRestorableAsync(CancellationToken cancellationToken)
    {
        var survey = await ReadAsync(cancellationToken);
        OwnerCodeGuard.Refuse(survey.Databases);
        if (survey.Databases.FirstOrDefault(database => database.Error is not null) is { } unread)
        {
            throw server.Unavailable($"could not be examined in database {unread.Name}: {unread.Error}");
        }

        return survey;
    }

    /// <summary>
    /// Reads the facts of the whole server without logging in to each database. The databases in the result have only names.
    /// </summary>
    internal async Task<UpgradeSurvey> ReadServerAsync(CancellationToken cancellationToken) =>
        await db.RunAsync(ClusterSql, cancellationToken, QueryTimeout) is { } json
            ? JsonSerializer.Deserialize(json, EngineJson.Default.UpgradeSurvey)!
            : throw new PgClusterException(Reason.NotPermitted, $"a major upgrade requires a superuser, and {server.Options.User} is none")
            {
                Remedy = $"run ALTER ROLE {server.Options.User} SUPERUSER, and revert that after the upgrade",
            };

    private async Task<SurveyedDatabase> ReadDatabaseAsync(SurveyedDatabase database, CancellationToken cancellationToken)
    {
        try
        {
            var login = server.Options with { Database = database.Name, ConnectTimeout = QueryTimeout };
            await using var sql = new PostgresConnection(login, server.Time, server.Logger);
            var json = await sql.ScalarAsync(DatabaseSql, QueryTimeout, cancellationToken);
            await using var session = await sql.OpenAsync(cancellationToken);
            var ownerCode = await OwnerCodeGuard.FindAsync(session, cancellationToken);
            return JsonSerializer.Deserialize(json!, EngineJson.Default.SurveyedDatabase)! with { OwnerCode = ownerCode };
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            return database with { Error = ServerInstance.Describe(e) };
        }
    }
}
