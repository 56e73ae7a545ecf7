using Npgsql;

namespace PgCluster.Switchover;

/// <summary>What the database in charge keeps for the one that was left.</summary>
internal static class WayBack
{
    /// <summary>Oids of the tables whose changes are kept, by either engine; none when the way back has ended.</summary>
    /// <param name="connection">To the database in charge.</param>
    /// <param name="runId">The run that led there.</param>
    public static async Task<IReadOnlySet<uint>> ReadTablesAsync(
        NpgsqlConnection connection, Guid runId, CancellationToken cancellationToken)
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

    /// <summary>
    /// Whether the subscription of the way back works. A worker that fails is only a warning: it may succeed at its next start.
    /// </summary>
    internal static async Task<PreflightCheck> CheckFlowAsync(Direction way, Guid runId, CancellationToken cancellationToken)
    {
        const string Name = "WayBackFlow";
        var link = RunLinks.Of(runId, way.IsHome).Forward;

        // wal_status is there since 13, and failures are counted since 15.
        var lost = $"SELECT 1 FROM pg_replication_slots s WHERE slot_name = '{link}' AND to_jsonb(s) ->> 'wal_status' = 'lost'";
        var disabled = $"SELECT 'is disabled' FROM pg_subscription WHERE subname = '{link}' AND NOT subenabled";
        var failing = $"""
            SELECT 'has failed ' || apply_error_count || ' times and is not running' FROM pg_stat_subscription_stats s
            WHERE subname = '{link}' AND apply_error_count > 0 AND NOT EXISTS (
              SELECT FROM pg_stat_subscription w JOIN pg_stat_activity USING (pid) WHERE w.subid = s.subid AND (backend_start > now() - interval '2 s') IS NOT TRUE)
            """;
        if (await way.OnSourceAsync(c => Sql.ScalarAsync(c, lost, cancellationToken)).ConfigureAwait(false) is not null)
        {
            return new(
                Name, CheckStatus.Failed, $"a rollback is no longer possible: {way.Databases.SourceUri} has invalidated slot {link}",
                "run Complete-PgSwitchover; returning to the old database requires a new move", Reason.SwitchoverNotReady);
        }

        var problem = await way.OnTargetAsync(
            c => Sql.ScalarAsync(c, c.PostgreSqlVersion.Major >= 15 ? $"{disabled} UNION ALL {failing}" : disabled, cancellationToken))
            .ConfigureAwait(false);
        return problem is null
            ? new(Name, CheckStatus.Passed, "no problem with reverse replication was found")
            : new(
                Name, CheckStatus.Warning, $"reverse replication has stopped: subscription {link} {problem}",
                $"check the server log of {way.Databases.TargetUri}");
    }

    /// <summary>Whether the database that was left can still hold what the one in charge has.</summary>
    /// <param name="way">Its source is in charge.</param>
    /// <param name="options">What is moved.</param>
    /// <param name="runId">The run that led there.</param>
    public static Task<IReadOnlyList<PreflightCheck>> CheckAsync(
        Direction way, SwitchoverOptions options, Guid runId, CancellationToken cancellationToken) =>
        SwitchoverSession.GuardAsync<IReadOnlyList<PreflightCheck>>("comparing the schemas", async () =>
        {
            var (now, old) = (way.Databases.Source, way.Databases.Target);
            var connection = await now.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            await using var guard = connection.ConfigureAwait(false);
            var checks = SwitchoverPreflight.OfWayBack(
                await CatalogReader.ReadAsync(now, options, cancellationToken).ConfigureAwait(false),
                await CatalogReader.ReadAsync(old, options, cancellationToken).ConfigureAwait(false),
                await ReadTablesAsync(connection, runId, cancellationToken).ConfigureAwait(false));

            // A rollback is an emergency, and takes no options: a migration that has not reached the old database does not refuse it.
            var comparison = new DatabaseComparison(way.Databases, options with { Accept = [SwitchoverRisk.Definitions] });
            var definitions = comparison.Judge(await comparison.DefinitionsAsync(cancellationToken).ConfigureAwait(false));
            return [await CheckFlowAsync(way, runId, cancellationToken).ConfigureAwait(false), .. checks, definitions];
        });
}
