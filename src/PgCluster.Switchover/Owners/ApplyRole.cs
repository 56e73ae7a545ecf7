using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Gives a superuser's subscription to an unprivileged role. An apply worker logs in as the subscription's owner. Before PostgreSQL 16, or
/// with run_as_owner, it also runs the checks, index expressions and triggers of the tables as that role.
/// </summary>
internal static class ApplyRole
{
    /// <summary>Matches the name of a role that was created for a subscription.</summary>
    internal const string Pattern = "^pgcluster_(back_)?[0-9a-f]{32}$";

    private const string Guard = $"{RefusalTriggers.Name}_apply";
    private const string GuardFunction = $"{CatalogReader.OwnSchema}.refuse_apply_ddl()";

    // The first choice is the owner of the tables, if it can log in and write all of them.
    private const string ChooseOwner = """
        SELECT rolname INTO worker FROM pg_roles r
        WHERE owners = ARRAY[r.oid] AND rolcanlogin AND has_database_privilege(r.oid, current_database(), 'CONNECT')
          AND current_setting('server_version_num')::int < 160000 AND to_regrole('@name') IS NULL
          AND NOT EXISTS (SELECT FROM pg_class WHERE oid = ANY (tables) AND oid <> '@marker'::regclass AND (relowner <> r.oid
            OR relforcerowsecurity OR NOT has_schema_privilege(r.oid, relnamespace, 'USAGE')
            OR EXISTS (SELECT FROM unnest(privileges) AS p WHERE NOT has_table_privilege(r.oid, pg_class.oid, p))));
        """;

    // A role's own setting overrides that of the database, which its owner controls. The connection limit applies to clients, and not to
    // workers.
    private const string NewRole = """
        CREATE ROLE @name LOGIN CONNECTION LIMIT 0;
        ALTER ROLE @name SET role = none;
        COMMENT ON ROLE @name IS 'Applies the changes of a PgCluster database move, and is dropped with its subscription';
        """;

    // Otherwise a new role gets what it lacks. It becomes a member of the owner only if there is just one, so that no owner's code can act
    // as another owner.
    private const string CreateRole = $"""
        worker := '@name';
        IF to_regrole('@name') IS NULL THEN
          {NewRole}
          IF cardinality(owners) = 1 THEN
            EXECUTE format('GRANT %s TO @name', owners[1]::regrole);
          END IF;
        END IF;
        ALTER ROLE @name NOSUPERUSER;
        IF EXISTS (SELECT FROM pg_class
          WHERE oid = ANY (tables) AND relrowsecurity AND (relforcerowsecurity OR NOT pg_has_role(worker, relowner, 'USAGE'))) THEN
          ALTER ROLE @name BYPASSRLS;
        END IF;
        """;

    private const string Grants = """
        SELECT format('GRANT CONNECT ON DATABASE %I', current_database())
          WHERE NOT has_database_privilege(worker, current_database(), 'CONNECT')
        UNION SELECT 'GRANT USAGE ON SCHEMA ' || relnamespace::regnamespace FROM pg_class
          WHERE oid = ANY (tables) AND NOT has_schema_privilege(worker, relnamespace, 'USAGE')
        UNION SELECT format('GRANT %s ON %s', p, id::regclass) FROM unnest(tables) AS id, unnest(privileges) AS p
          WHERE NOT has_table_privilege(worker, id, p)
        UNION SELECT 'GRANT EXECUTE ON FUNCTION ' || used.refobjid::regprocedure
          FROM pg_depend part JOIN pg_depend used USING (classid, objid)
          WHERE part.refclassid = 'pg_class'::regclass AND part.refobjid = ANY (tables) AND part.deptype IN ('a', 'i')
            AND classid <> 'pg_trigger'::regclass AND CASE WHEN used.refclassid = 'pg_proc'::regclass
              THEN has_function_privilege((SELECT relowner FROM pg_class WHERE oid = part.refobjid), used.refobjid, 'EXECUTE')
                AND NOT has_function_privilege(worker, used.refobjid, 'EXECUTE') END
        """;

    // The subscription's owner could make the server connect elsewhere with its password file. A new role's objects would outlive it.
    private const string CreateGuard = $"""
        CREATE FUNCTION {GuardFunction} RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $guard$
          BEGIN
            IF session_user ~ '{Pattern}'
              OR (tg_tag LIKE '% SUBSCRIPTION' AND NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)) THEN
              RAISE EXCEPTION USING ERRCODE = 'insufficient_privilege',
                MESSAGE = 'only a superuser can run ' || tg_tag || ' while a database move replicates to this database';
            END IF;
          END $guard$;
        CREATE EVENT TRIGGER {Guard} ON ddl_command_start EXECUTE FUNCTION {GuardFunction};
        ALTER EVENT TRIGGER {Guard} ENABLE ALWAYS;
        """;

    // Before PostgreSQL 16 only a superuser can be given a subscription. No other transaction sees the role as one.
    private const string Demote = $"""
        DECLARE
          tables oid[] := ARRAY (SELECT to_regclass(name) FROM unnest(@tables) AS name WHERE to_regclass(name) IS NOT NULL);
          owners oid[] := ARRAY (SELECT DISTINCT relowner FROM pg_class c JOIN pg_roles r ON r.oid = relowner
            WHERE c.oid = ANY (tables) AND NOT rolsuper);
          privileges text[] := ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'TRUNCATE'];
          worker name;
          sql text;
        BEGIN
          IF NOT {CodeOwner.AnyInDatabase} THEN
            RETURN;
          END IF;
          {ChooseOwner}
          IF worker IS NULL THEN
            {CreateRole}
          END IF;
          FOR sql IN {Grants} LOOP
            EXECUTE format('%s TO %I', sql, worker);
          END LOOP;
          IF to_regprocedure('{GuardFunction}') IS NULL THEN
            {CreateGuard}
          END IF;
          IF current_setting('server_version_num')::int >= 160000 THEN
            EXECUTE 'ALTER SUBSCRIPTION @name SET (password_required = false)';
          END IF;
          IF NOT EXISTS (SELECT FROM pg_subscription WHERE subname = '@name' AND pg_get_userbyid(subowner) = worker) THEN
            EXECUTE format('ALTER ROLE %1$I SUPERUSER; ALTER SUBSCRIPTION @name OWNER TO %1$I; ALTER ROLE %1$I NOSUPERUSER', worker);
          END IF;
        END
        """;

    // From PostgreSQL 16 on, a superuser's worker confines the code of a table to the table's owner. With ALTER DATABASE SET role, the
    // worker would start as that owner and skip the confinement, so that the code could reset the role.
    private const string Shield = $"""
        BEGIN
          IF {CodeOwner.AnyInDatabase} AND to_regrole('@name') IS NULL THEN
            {NewRole}
            ALTER ROLE @name SUPERUSER;
            ALTER SUBSCRIPTION @name OWNER TO @name;
          END IF;
        END
        """;

    private const string Drop = $"""
        BEGIN
          DROP FUNCTION IF EXISTS {GuardFunction} CASCADE;
          IF to_regrole('@name') IS NOT NULL THEN
            DROP OWNED BY @name;
            DROP ROLE @name;
          END IF;
        END
        """;

    internal static bool IsOne(string role) => System.Text.RegularExpressions.Regex.IsMatch(role, Pattern);

    /// <summary>
    /// Whether a subscription must apply as its own owner. From PostgreSQL 16 on a worker otherwise applies as each table's owner. It then
    /// refuses a table that forces row security, and runs the types and functions that a superuser's table uses as that superuser.
    /// </summary>
    internal static async Task<bool> IsNeededAsync(
        NpgsqlConnection subscriber, IEnumerable<string> tables, CancellationToken cancellationToken)
    {
        const string Forced = "SELECT EXISTS (SELECT FROM pg_class WHERE relforcerowsecurity)";
        const string OfSuperusers = $"""
            SELECT name FROM unnest(@names) AS name JOIN pg_class c ON c.oid = to_regclass(name) JOIN pg_roles r ON r.oid = relowner
            WHERE rolsuper AND {CodeOwner.AnyInDatabase}
            """;
        if (subscriber.PostgreSqlVersion.Major < 16
            || await Sql.ScalarAsync<bool>(subscriber, Forced, cancellationToken).ConfigureAwait(false))
        {
            return true;
        }

        if (!Sql.IsSuperuser(subscriber))
        {
            return false;
        }

        foreach (var table in await Sql.QueryAsync(
            subscriber, OfSuperusers, row => row.GetString(0), cancellationToken, ("names", tables.ToArray())).ConfigureAwait(false))
        {
            if (await CodeOwner.FindAsync(subscriber, table, cancellationToken).ConfigureAwait(false) is not null)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A statement for the transaction that creates or enables the subscription. It can be repeated.</summary>
    /// <param name="name">The subscription's name, which needs no quotes.</param>
    /// <param name="tables">The tables that it writes to, as SQL.</param>
    internal static string Assignment(string name, IEnumerable<string> tables)
    {
        var code = Demote.Replace("@name", name, StringComparison.Ordinal)
            .Replace("@marker", LogicalLink.MarkerTable, StringComparison.Ordinal)
            .Replace("@tables", Sql.TextArray(tables), StringComparison.Ordinal);
        return $"DO {TableName.Literal(code)}";
    }

    /// <summary>Replaces <see cref="Assignment"/> for a superuser's subscription that applies as the owner of each table.</summary>
    internal static string Shielding(string name) => $"DO {TableName.Literal(Shield.Replace("@name", name, StringComparison.Ordinal))}";

    /// <summary>A statement that drops the role of a subscription that no longer exists, if it had one.</summary>
    internal static string Removal(string name) => $"DO {TableName.Literal(Drop.Replace("@name", name, StringComparison.Ordinal))}";
}
