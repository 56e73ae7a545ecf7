using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Gives tables that have none a replica identity for as long as they are published: without one PostgreSQL refuses the application's
/// updates and deletes. What was before is kept in the database itself, so that another process can put it back.
/// </summary>
internal static class ReplicaIdentities
{
    private const string Memory = "pgcluster_switchover.replica_identity";

    /// <summary>Sets what is missing; returns how many tables are published by their whole rows.</summary>
    internal static async Task<int> EnsureAsync(
        NpgsqlDataSource side, IReadOnlyList<SwitchoverTable> tables, TimeProvider time, CancellationToken cancellationToken)
    {
        const string Create = $"CREATE TABLE IF NOT EXISTS {Memory} (relation text PRIMARY KEY, was text NOT NULL)";
        await Sql.OnAsync(side, c => Sql.ExecuteAsync(c, [Create, OwnSchema.RevokeDefaults(c)], cancellationToken), cancellationToken)
            .ConfigureAwait(false);

        // The catalog is the source's, and may show what an interrupted run has set there.
        var here = await Sql.QueryAsync(
            side,
            "SELECT place, relreplident::text FROM unnest(@names) WITH ORDINALITY AS t (name, place) JOIN pg_class ON oid = "
                + "to_regclass(name)",
            row => tables[(int)row.GetInt64(0) - 1] with { ReplicaIdentity = row.GetString(1)[0] }, cancellationToken,
            ("names", tables.Select(t => t.Name.Sql).ToArray())).ConfigureAwait(false);
        var whole = 0;
        foreach (var table in here)
        {
            var keyless = table.Key.Count == 0;
            whole += keyless ? 1 : 0;
            var wanted = keyless ? 'f' : table.ReplicaIdentity == 'n' ? 'd' : table.ReplicaIdentity;
            if (wanted != table.ReplicaIdentity)
            {
                await ChangeAsync(
                    side,
                    $"INSERT INTO {Memory} VALUES ({TableName.Literal(table.Name.Sql)}, '{table.ReplicaIdentity}') ON CONFLICT DO NOTHING; "
                        + $"ALTER TABLE {table.Name.Sql} REPLICA IDENTITY {(wanted == 'f' ? "FULL" : "DEFAULT")}",
                    table.Name.Sql, time, cancellationToken).ConfigureAwait(false);
            }
        }

        return whole;
    }

    /// <summary>Puts back what <see cref="EnsureAsync"/> changed.</summary>
    internal static async Task RestoreAsync(NpgsqlDataSource side, TimeProvider time, CancellationToken cancellationToken)
    {
        if (await Sql.ScalarAsync(side, $"SELECT to_regclass('{Memory}')::text", cancellationToken).ConfigureAwait(false) is null)
        {
            return;
        }

        foreach (var relation in
            await Sql.ListAsync(side, $"SELECT relation FROM {Memory} WHERE to_regclass(relation) IS NOT NULL", cancellationToken)
                .ConfigureAwait(false))
        {
            var was =
                await Sql.ScalarAsync(side, $"SELECT was FROM {Memory} WHERE relation = {TableName.Literal(relation)}", cancellationToken)
                    .ConfigureAwait(false);
            var table = await Sql.ScalarAsync(side, $"SELECT {TableName.Literal(relation)}::regclass::text", cancellationToken)
                .ConfigureAwait(false);
            await ChangeAsync(
                side,
                $"ALTER TABLE {table} REPLICA IDENTITY {(was == "n" ? "NOTHING" : "DEFAULT")}; DELETE FROM {Memory} WHERE relation = "
                    + $"{TableName.Literal(relation)}",
                relation, time, cancellationToken).ConfigureAwait(false);
        }

        await Sql.ExecuteAsync(side, $"DROP TABLE {Memory}", cancellationToken).ConfigureAwait(false);
    }

    private static Task ChangeAsync(
        NpgsqlDataSource side, string sql, string table, TimeProvider time, CancellationToken cancellationToken) =>
        Sql.OnAsync(side, connection => TableLocks.RunAsync(connection, table, sql, time, cancellationToken), cancellationToken);
}
