using Npgsql;

namespace PgCluster.Switchover;

/// <summary>Rows without their parent: the target would refuse their foreign key after the copy.</summary>
/// <param name="Found">Each such constraint with its table and one key.</param>
/// <param name="Unchecked">Constraints for which the time or the rights did not suffice.</param>
internal sealed record Orphans(IReadOnlyList<string> Found, IReadOnlyList<string> Unchecked)
{
    // Name and query of each, small tables first. One that is NOT VALID arrives as that.
    private const string Keys = $"""
        SELECT o.conname || ' of ' || n.nspname || '.' || c.relname,
          format('SELECT ROW(%s)::text AS key FROM %s %s c WHERE (%s) AND NOT EXISTS (SELECT FROM %s %s p WHERE %s) LIMIT 1',
            k.columns, CASE c.relkind WHEN 'r' THEN 'ONLY' END, c.oid::regclass, k.filled, CASE p.relkind WHEN 'r' THEN 'ONLY' END, p.oid::regclass, k.same)
        FROM pg_constraint o JOIN pg_class c ON c.oid = o.conrelid JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_class p ON p.oid = o.confrelid,
          LATERAL (
            SELECT string_agg(format('c.%I', ca.attname), ', ' ORDER BY place),
              string_agg(format('c.%I IS NOT NULL', ca.attname), CASE o.confmatchtype WHEN 'f' THEN ' OR ' ELSE ' AND ' END),
              string_agg(format('p.%I OPERATOR(%s.%s) c.%I', pa.attname, e.oprnamespace::regnamespace, e.oprname, ca.attname), ' AND ')
            FROM unnest(o.conkey, o.confkey, o.conpfeqop) WITH ORDINALITY AS u (child, parent, equal, place) JOIN pg_operator e ON e.oid = equal
              JOIN pg_attribute ca ON (ca.attrelid, ca.attnum) = (c.oid, child) JOIN pg_attribute pa ON (pa.attrelid, pa.attnum) = (p.oid, parent)
          ) AS k (columns, filled, same)
        WHERE o.contype = 'f' AND o.convalidated AND o.conparentid = 0 AND {CatalogReader.Wanted}
        ORDER BY c.relkind = 'p', c.relpages, 1
        """;

    // For all of them together: the source serves its application meanwhile.
    private static readonly TimeSpan Budget = TimeSpan.FromSeconds(15);

    internal static async Task<Orphans> FindAsync(
        NpgsqlConnection source, SwitchoverOptions options, TimeProvider time, CancellationToken cancellationToken)
    {
        List<string> found = [], open = [];
        var keys = await FactsReader.ListAsync(source, Keys, options, row => (row.GetString(0), row.GetString(1)), cancellationToken)
            .ConfigureAwait(false);
        var began = time.GetTimestamp();
        foreach (var (name, query) in keys)
        {
            var left = (int)(Budget - time.GetElapsedTime(began)).TotalMilliseconds;
            if (left < 100)
            {
                open.Add(name);
                continue;
            }

            try
            {
                var transaction = await source.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
                await using var guard = transaction.ConfigureAwait(false);
                await Sql.ExecuteAsync(
                    source, Invariant($"SET LOCAL statement_timeout = {left}; SET LOCAL row_security = off"), cancellationToken)
                    .ConfigureAwait(false);
                found.AddRange(await OwnerReader.QueryAsync(source, query, row => $"{name}, key {row.GetString(0)}", cancellationToken)
                    .ConfigureAwait(false));
            }
            catch (Exception e) when (e is PostgresException { InvariantSeverity: "ERROR" } or PgClusterException)
            {
                // No role may run the code of two tables that have different owners.
                open.Add(name);
            }
        }

        return new(found, open);
    }
}
