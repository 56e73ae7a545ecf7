namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Finds the stored expressions that run an ordinary role's code without any row, as the role that plans or creates them.
/// </summary>
/// <remarks>
/// The planner calls an immutable function whose arguments are constant, as in an index on (id + f(1)). It also replaces a call of an SQL
/// function by its body, which may contain such a call, unless the function has a SET clause or is SECURITY DEFINER. So f(id) is harmless
/// only if f is not inlined. The constraints of a domain run in full for a literal, such as an array of that domain.
/// </remarks>
internal static class OwnerCode
{
    /// <summary>
    /// Defines owner_code (catalog, object, relation, function). The relation is 0 for the constraint of a domain. The catalog of
    /// statistics has expressions only from version 14 on. Of the system's functions, those that run a query are volatile, or export XML.
    /// </summary>
    internal const string Definition = """
        stored (catalog, object, relation, owner, tree) AS (
          SELECT 'pg_class'::regclass, indexrelid, indrelid, 0::oid, concat(indexprs, indpred) FROM pg_index
          UNION ALL SELECT 'pg_statistic_ext', oid, stxrelid, 0, to_jsonb(s) ->> 'stxexprs' FROM pg_statistic_ext s
          UNION ALL SELECT 'pg_class', partrelid, partrelid, 0, partexprs::text FROM pg_partitioned_table
          UNION ALL SELECT 'pg_constraint', c.oid, conrelid, typowner, conbin::text
            FROM pg_constraint c LEFT JOIN pg_type t ON t.oid = contypid
          UNION ALL SELECT 'pg_attrdef', oid, adrelid, 0, adbin::text
            FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum) WHERE attgenerated <> ''),
        owner_code AS (
          SELECT DISTINCT catalog, object, relation, p.oid AS function
          FROM stored
          CROSS JOIN regexp_matches(tree, ':(?:op)?funcid (\d+) [^{}]*((?:\{RELABELTYPE :arg )?\{VAR )?', 'g') AS call
          JOIN pg_proc p ON p.oid = call[1]::oid
          JOIN pg_language l ON l.oid = prolang
          CROSS JOIN LATERAL (SELECT
            proowner NOT IN (SELECT oid FROM pg_roles WHERE rolsuper) AND lanname NOT IN ('c', 'internal') AS is_untrusted,
            provolatile = 'i' AND call[2] IS NULL AS may_be_folded,
            lanname = 'sql' AND proconfig IS NULL AND NOT prosecdef AS may_be_inlined,
            relation = 0 AND owner NOT IN (SELECT oid FROM pg_roles WHERE rolsuper)
              AND (provolatile = 'v' OR proname LIKE '%\_to\_xml%') AS may_run_query) AS facts
          WHERE may_run_query OR is_untrusted AND (relation = 0 OR may_be_folded OR may_be_inlined OR pronargdefaults > 0))
        """;
}
