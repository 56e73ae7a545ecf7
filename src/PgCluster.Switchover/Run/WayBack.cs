using Npgsql;

namespace PgCluster.Switchover;

/// <summary>What the database in charge keeps for the one that was left.</summary>
internal static class WayBack
{
    /// <summary>Oids of the tables whose changes are kept, by either engine; none when the way back has ended.</summary>
    /// <param name="connection">To the database in charge.</param>
    /// <param name="runId">The run that led there.</param>
    public static async Task<IReadOnlySet<uint>> ReadTablesAsync(NpgsqlConnection connection, Guid runId, CancellationToken cancellationToken)
    {
        var links = RunLinks.Of(runId);
        return (await Sql.QueryAsync(
            connection,
            $"""
            SELECT r.prrelid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
            WHERE p.pubname IN ({TableName.Literal(links.Forward)}, {TableName.Literal(links.Back)})
            UNION SELECT tgrelid FROM pg_trigger WHERE tgname = '{ChangeTracking.RowTrigger}' AND tgenabled = 'A'
            """,
            row => row.GetFieldValue<uint>(0),
            cancellationToken).ConfigureAwait(false)).ToHashSet();
    }

    /// <summary>Whether the database that was left can still hold what the one in charge has.</summary>
    /// <param name="databases">Its source is in charge.</param>
    /// <param name="options">What is moved.</param>
    /// <param name="runId">The run that led there.</param>
    public static Task<IReadOnlyList<PreflightCheck>> CheckAsync(
        SwitchoverDatabases databases, SwitchoverOptions options, Guid runId, CancellationToken cancellationToken) =>
        SwitchoverSession.GuardAsync("Comparing the schemas", async () =>
        {
            var (now, old) = (databases.Source, databases.Target);
            var connection = await now.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            await using var guard = connection.ConfigureAwait(false);
            return SwitchoverPreflight.OfWayBack(
                await CatalogReader.ReadAsync(now, options, cancellationToken).ConfigureAwait(false),
                await CatalogReader.ReadAsync(old, options, cancellationToken).ConfigureAwait(false),
                await ReadTablesAsync(connection, runId, cancellationToken).ConfigureAwait(false));
        });
}
