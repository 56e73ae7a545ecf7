using System.Globalization;
using System.Text.Json;
using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Adapters.Settings;

/// <summary>Reads a server's configuration. Reading pg_file_settings changes pending_restart, so the session must not be reused.</summary>
internal static class ConfigurationQuery
{
    // Returns a ServerSetting for each name in pg_settings or in the files. "files" has the last entry of each name, and $1 is isTrial.
    // The value comes from the files where the session, a role or a database hides the server's value, and where a temporary server's
    // command line does. Strings and TCP settings use reset_val, because SHOW would return the TCP settings of this session's socket.
    private const string SettingsSql = $"""
        WITH files AS MATERIALIZED (
          SELECT DISTINCT ON (lower(name)) lower(name) AS name, setting, sourcefile FROM pg_file_settings
          WHERE name IS NOT NULL ORDER BY lower(name), seqno DESC)
        SELECT json_object_agg(coalesce(lower(s.name), f.name), json_build_object(
          'value', coalesce(CASE
            WHEN s.name IS NULL OR s.source IN ('client', 'session', 'user', 'database', 'database user', 'global')
              OR (s.source = 'command line' AND $1) THEN coalesce(f.setting, s.boot_val)
            WHEN s.vartype = 'string' OR s.name LIKE 'tcp%' THEN s.reset_val ELSE current_setting(s.name) END, ''),
          'source', CASE WHEN s.source = 'command line' AND NOT $1 THEN '{nameof(SettingSource.CommandLine)}'
            WHEN f.name IS NULL THEN '{nameof(SettingSource.Default)}'
            WHEN f.sourcefile LIKE '%/{ServerSettings.FileName}' THEN '{nameof(SettingSource.AlterSystem)}'
            WHEN f.sourcefile LIKE '%/{ManagedText.SettingsFileName}' THEN '{nameof(SettingSource.Cluster)}'
            ELSE '{nameof(SettingSource.File)}' END,
          'file_value', f.setting, 'type', s.vartype, 'unit', s.unit, 'context', s.context,
          'pending_restart', coalesce(s.pending_restart, false)))::text
        FROM pg_settings s FULL JOIN files f ON f.name = lower(s.name)
        """;

    // A physical WAL sender has no database. Without pg_monitor, the sessions of other roles have no backend_type and are not seen.
    private const string FactsSql = $"""
        SELECT json_build_object(
          'revision', coalesce(nullif(current_setting('{SettingPolicy.Revision}', true), '')::bigint, 0),
          'slots', (SELECT count(*) FROM pg_replication_slots),
          'logical_slots', (SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'),
          'prepared_transactions', (SELECT count(*) FROM pg_prepared_xacts),
          'logins', (SELECT coalesce(json_agg(l), '[]') FROM (
            SELECT host(a.client_addr) AS address, a.datname AS database, a.usename AS user, coalesce(t.ssl, false) AS uses_tls,
              coalesce(g.encrypted, false) AS uses_gss, count(*) AS sessions, (WITH RECURSIVE granted AS (
                  SELECT a.usesysid AS id UNION SELECT roleid FROM pg_auth_members JOIN granted ON member = id)
                SELECT coalesce(json_agg(rolname), '[]') FROM pg_roles JOIN granted ON oid = id) AS roles
            FROM pg_stat_activity a LEFT JOIN pg_stat_ssl t USING (pid) LEFT JOIN pg_stat_gssapi g USING (pid)
            WHERE a.backend_type IN ('client backend', 'walsender') AND a.usename IS NOT NULL
            GROUP BY 1, 2, 3, 4, 5, a.usesysid) l))::text
        """;

    /// <param name="isTrial">True for a temporary server, whose command line does not belong to the configuration.</param>
    internal static async Task<IReadOnlyDictionary<string, ServerSetting>> ReadSettingsAsync(
        NpgsqlConnection connection, bool isTrial, CancellationToken cancellationToken)
    {
        using var cancellation = QueryCancellation.Relay(cancellationToken, out var token);
        await using var command = new NpgsqlCommand(SettingsSql, connection);
        command.Parameters.Add(new NpgsqlParameter<bool> { TypedValue = isTrial });
        var json = (string)(await command.ExecuteScalarAsync(token))!;
        return JsonSerializer.Deserialize(json, EngineJson.Default.IReadOnlyDictionaryStringServerSetting)!;
    }

    /// <summary>Everything that comes from SQL, except the errors.</summary>
    internal static async Task<NodeConfiguration> ReadAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        var facts = await PostgresConnection.ScalarAsync(connection, FactsSql, cancellationToken);
        return JsonSerializer.Deserialize(facts!, EngineJson.Default.NodeConfiguration)! with
        {
            Settings = await ReadSettingsAsync(connection, isTrial: false, cancellationToken),
        };
    }

    internal static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
