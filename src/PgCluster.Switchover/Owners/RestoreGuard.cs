using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Keeps a superuser's restore of the schema from running the code of ordinary roles. DDL runs code as the session's role: it evaluates
/// constant calls in generated columns and partition keys, and checks literals against domains.
/// </summary>
/// <remarks>
/// In the transaction that creates the tables, each such function has a setting that makes its call fail, and that prevents inlining. The
/// same transaction forbids the DDL of ordinary roles until the indexes and triggers are there, so that these meet what was restored.
/// </remarks>
internal static class RestoreGuard
{
    /// <summary>Stands in the error of a call.</summary>
    internal const string Refusal = "the restore would run an ordinary role's code as a superuser";

    internal const string Remedy = "restore the schema as its owner and omit -CopySchema, or connect to the target as that owner";

    private const string Setting = "default_table_access_method";
    private const string Freeze = $"{RefusalTriggers.Name}_restore";
    private const string FreezeFunction = $"{CatalogReader.OwnSchema}.refuse_restore_ddl()";

    private const string OrdinaryFunctions = """
        SELECT p.oid::regprocedure AS id, proconfig FROM pg_proc p JOIN pg_roles r ON r.oid = proowner
          JOIN pg_namespace n ON n.oid = pronamespace
        WHERE NOT rolsuper AND prokind = 'f' AND nspname !~ '^pg_temp'
        """;

    private const string IsDisarmed = $"EXISTS (SELECT FROM unnest(proconfig) AS c WHERE c = '{Setting}=' || $r${Refusal}$r$)";

    // Holds for a constraint o that calls a superuser's function which can change something or run a query.
    private const string HasEffects = """
        EXISTS (SELECT FROM regexp_matches(concat(o.conbin), 'funcid ([0-9]+)', 'g') AS m JOIN pg_proc f ON f.oid = m[1]::oid
          JOIN pg_roles fr ON fr.oid = f.proowner
          WHERE fr.rolsuper AND (provolatile = 'v' OR proname ~ '_to_xml') AND proname NOT IN ('clock_timestamp', 'random'))
        """;

    /// <summary>Begins the transaction that creates the tables. pg_dump assigns each object its owner right after it creates it.</summary>
    internal const string Begin = $"""
        CREATE OR REPLACE FUNCTION pg_temp.pgcluster_disarm(ids oid[]) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
          SET client_min_messages = warning AS $$
          DECLARE found record;
          BEGIN
            FOR found IN {OrdinaryFunctions} AND p.oid = ANY (ids) AND NOT {IsDisarmed} LOOP
              EXECUTE format('ALTER FUNCTION %s SET {Setting} = %L', found.id, $r${Refusal}$r$);
            END LOOP;
          END $$;
        CREATE OR REPLACE FUNCTION pg_temp.pgcluster_inspect() RETURNS event_trigger LANGUAGE plpgsql
          SET search_path = pg_catalog, pg_temp AS $$
          DECLARE name text;
          BEGIN
            PERFORM pg_temp.pgcluster_disarm(ARRAY[objid]) FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_proc'::regclass;
            IF tg_tag IN ('ALTER DOMAIN', 'ALTER TYPE') THEN
              SELECT conname INTO name FROM pg_event_trigger_ddl_commands() JOIN pg_type t ON t.oid = objid AND classid = t.tableoid
                JOIN pg_constraint o ON contypid = t.oid JOIN pg_roles r ON r.oid = typowner WHERE NOT rolsuper AND {HasEffects};
              IF name IS NOT NULL THEN
                RAISE '%: the check % of a domain calls a volatile function', $r${Refusal}$r$, name;
              END IF;
            END IF;
          END $$;
        SELECT pg_temp.pgcluster_disarm(ARRAY (SELECT oid FROM pg_proc WHERE oid >= 16384));
        CREATE EVENT TRIGGER pgcluster_inspect ON ddl_command_end EXECUTE FUNCTION pg_temp.pgcluster_inspect();
        ALTER EVENT TRIGGER pgcluster_inspect ENABLE ALWAYS;
        """;

    /// <summary>Follows the tables, in the same transaction.</summary>
    internal const string End = $"""
        DROP EVENT TRIGGER pgcluster_inspect;
        DO $$ DECLARE found record; BEGIN
          FOR found IN {OrdinaryFunctions} AND {IsDisarmed} LOOP
            EXECUTE format('ALTER FUNCTION %s RESET {Setting}', found.id);
          END LOOP;
        END $$;
        """;

    /// <summary>Precedes the commit. The trigger at the end of a command stops one that has waited for a lock since before.</summary>
    internal const string ForbidDdl = $"""
        CREATE SCHEMA IF NOT EXISTS {CatalogReader.OwnSchema};
        DROP FUNCTION IF EXISTS {FreezeFunction} CASCADE;
        CREATE FUNCTION {FreezeFunction} RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
          BEGIN
            IF NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN
              RAISE EXCEPTION USING ERRCODE = 'insufficient_privilege',
                MESSAGE = 'only a superuser can change the schema until the database move has built the indexes, or is reset';
            END IF;
          END $$;
        CREATE EVENT TRIGGER {Freeze}_start ON ddl_command_start EXECUTE FUNCTION {FreezeFunction};
        CREATE EVENT TRIGGER {Freeze}_end ON ddl_command_end EXECUTE FUNCTION {FreezeFunction};
        ALTER EVENT TRIGGER {Freeze}_start ENABLE ALWAYS;
        ALTER EVENT TRIGGER {Freeze}_end ENABLE ALWAYS;
        """;

    private const string HasDomainWithCode = """
        SELECT EXISTS (SELECT FROM pg_constraint o JOIN pg_type t ON t.oid = contypid JOIN pg_roles r ON r.oid = typowner
          WHERE NOT rolsuper AND EXISTS (SELECT FROM regexp_matches(concat(conbin), 'funcid ([0-9]+)', 'g') AS m
            JOIN pg_proc f ON f.oid = m[1]::oid JOIN pg_roles fr ON fr.oid = proowner WHERE NOT fr.rolsuper))
        """;

    // What is created after the rows, when functions must work: expressions with a literal that can contain values of a domain.
    private const string Literals = $"""
        SELECT (pg_identify_object(class, object, 0)).identity || ' has a literal of type ' || id::regtype FROM (
            SELECT 'pg_class'::regclass::oid, indexrelid, concat(indexprs, indpred) FROM pg_index
            UNION ALL SELECT tableoid, oid, concat(polqual, polwithcheck) FROM pg_policy
            UNION ALL SELECT tableoid, oid, concat(tgqual) FROM pg_trigger
            UNION ALL SELECT tableoid, oid, concat(ev_qual, ev_action) FROM pg_rewrite WHERE oid >= 16384
            UNION ALL SELECT tableoid, oid, to_jsonb(s) ->> 'stxexprs' FROM pg_statistic_ext s
            UNION ALL SELECT tableoid, oid, concat(proargdefaults, to_jsonb(p) ->> 'prosqlbody') FROM pg_proc p WHERE oid >= 16384
          ) AS o (class, object, tree),
          regexp_matches(tree, ':consttype ([0-9]+) [a-z0-9: -]* :constisnull false', 'g') AS m, CAST(m[1] AS oid) AS id
        WHERE {PinnedTables.IsTypeWithCode}
        """;

    // Most commands on a partitioned table plan its key.
    private const string PartitionKeys = $"""
        SELECT 'the partition key of ' || partrelid::regclass || ' uses ' || used.name
        FROM pg_partitioned_table JOIN pg_class c ON c.oid = partrelid JOIN pg_namespace n ON n.oid = relnamespace,
          regexp_matches(concat(partexprs), '(funcid|opno|resulttype) ([0-9]+)', 'g') AS m, LATERAL (
            SELECT proname, proowner FROM pg_proc WHERE m[1] = 'funcid' AND oid = m[2]::oid
            UNION ALL SELECT oprname, oprowner FROM pg_operator WHERE m[1] = 'opno' AND oid = m[2]::oid
            UNION ALL SELECT typname, typowner FROM pg_type WHERE m[1] = 'resulttype' AND oid = m[2]::oid AND typtype <> 'e'
          ) AS used (name, owner) JOIN pg_roles r ON r.oid = owner
        WHERE NOT rolsuper AND {SchemaOutline.WantedSchema}
        """;

    // Objects that act with their owner's privileges, or that run when the rows are copied.
    private const string Code = $"""
        SELECT kind || ' ' || nspname || '.' || name || ' of role ' || rolname FROM (
            SELECT 'function', proname, pronamespace, proowner FROM pg_proc
            UNION ALL SELECT 'operator', oprname, oprnamespace, oprowner FROM pg_operator
            UNION ALL SELECT 'view or rule', relname, relnamespace, relowner FROM pg_rewrite JOIN pg_class c ON c.oid = ev_class
            UNION ALL SELECT 'check', conname, connamespace, coalesce(relowner, typowner)
              FROM pg_constraint o LEFT JOIN pg_class c ON c.oid = conrelid LEFT JOIN pg_type t ON t.oid = contypid WHERE {HasEffects}
          ) AS o (kind, name, schema, owner) JOIN pg_namespace n ON n.oid = schema JOIN pg_roles r ON r.oid = owner
        WHERE NOT rolsuper AND {SchemaOutline.WantedSchema} ORDER BY 1
        """;

    /// <summary>Whether a restore of what the source has at this snapshot needs the guard.</summary>
    /// <param name="source">In the transaction whose snapshot pg_dump uses.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.PreflightFailed"/>: the guard cannot make it safe.</exception>
    internal static async Task<bool> IsNeededAsync(
        NpgsqlConnection source, NpgsqlConnection target, SwitchoverOptions options, CancellationToken cancellationToken)
    {
        if (!Sql.IsSuperuser(target) || !await OnEitherAsync($"SELECT {CodeOwner.AnyInDatabase}").ConfigureAwait(false))
        {
            return false;
        }

        if (options.NoOwner)
        {
            await RefuseAsync(
                Code, $"with -NoOwner, the superuser {target.UserName} would own the code of ordinary roles",
                "omit -NoOwner and create the roles with -CopyRoles, or connect to the target as a role that is no superuser")
                .ConfigureAwait(false);
        }

        await RefuseAsync(PartitionKeys, Refusal, Remedy).ConfigureAwait(false);
        if (await OnEitherAsync(HasDomainWithCode).ConfigureAwait(false))
        {
            await RefuseAsync(Literals, Refusal, Remedy).ConfigureAwait(false);
        }

        return true;

        async Task<bool> OnEitherAsync(string sql) =>
            await Sql.ScalarAsync<bool>(source, sql, cancellationToken).ConfigureAwait(false)
            || await Sql.ScalarAsync<bool>(target, sql, cancellationToken).ConfigureAwait(false);

        async Task RefuseAsync(string sql, string cause, string remedy)
        {
            var found = await Sql.QueryAsync(source, CatalogReader.WithValues(sql, options), row => row.GetString(0), cancellationToken)
                .ConfigureAwait(false);
            if (found.Count > 0)
            {
                throw new PgClusterException(Reason.PreflightFailed, $"{cause}: {string.Join(", ", found.Distinct().Take(8))}")
                {
                    Remedy = remedy,
                };
            }
        }
    }

    /// <summary>True for the index of a partition that joins its parent's, which plans the expressions of both.</summary>
    internal static bool IsAttachment(SchemaEntry entry) => entry.Is("INDEX ATTACH");

    /// <summary>Makes the error of a refused call read as what it means.</summary>
    internal static string Explain(string errors) =>
        errors.Replace($"invalid value for parameter \"{Setting}\": \"{Refusal}\"", Refusal, StringComparison.Ordinal);

    /// <summary>Ends <see cref="ForbidDdl"/>, if it is in force.</summary>
    internal static Task AllowDdlAsync(NpgsqlDataSource target, CancellationToken cancellationToken) => SwitchoverSession.GuardAsync(
        "allowing schema changes on the target",
        () => Sql.ExecuteAsync(target, $"DROP FUNCTION IF EXISTS {FreezeFunction} CASCADE", cancellationToken));
}
