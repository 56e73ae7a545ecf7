using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using PgCluster.Adapters.Settings;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Queries a cluster's servers directly, with the agents' role and database. The password is looked up as in libpq: postgres.password_file,
/// PGPASSWORD, PGPASSFILE, ~/.pgpass.
/// </summary>
internal sealed class ServerProbe(ClusterConfig config, TimeProvider time) : IServerProbe
{
    internal const string ApplicationName = "pgcluster-watch";

    // Returns "TIMELINE LSN" on a primary, and an empty string on a standby. The timeline is the first eight hexadecimal digits of the
    // current segment's name.
    private const string LookSql =
        "SELECT CASE WHEN NOT pg_is_in_recovery() THEN substr(pg_walfile_name(pg_current_wal_lsn()), 1, "
            + "8) || ' ' || pg_current_wal_lsn() ELSE '' END";

    private const string SettingsSql = """
        SELECT concat_ws(' ', current_setting('wal_log_hints'), current_setting('data_checksums'),
          (SELECT setting FROM pg_settings WHERE name = 'wal_retrieve_retry_interval'),
          (SELECT setting FROM pg_settings WHERE name = 'max_standby_streaming_delay'), current_setting('full_page_writes'))
        """;

    // Lists the recovery targets that are set now, or that the files set for the next start. Only a superuser may read pg_file_settings.
    private const string RecoveryTargetsSql = """
        SELECT string_agg(format('%s = %L%s', s.name, coalesce(nullif(s.setting, ''), f.setting), ' in ' || f.place), E'\n' ORDER BY s.name)
        FROM pg_settings s LEFT JOIN LATERAL
          (SELECT setting, sourcefile || ':' || sourceline AS place FROM pg_file_settings f WHERE lower(f.name) = s.name ORDER BY seqno DESC LIMIT 1) f ON true
        WHERE s.name IN ('recovery_target', 'recovery_target_time', 'recovery_target_xid', 'recovery_target_lsn', 'recovery_target_name')
          AND s.setting || coalesce(f.setting, '') <> ''
        """;

    private readonly ConcurrentDictionary<(string Node, string Host, int Port), Lazy<PostgresConnection>> _servers = new();

    public async Task<ServerProbeResult> LookAsync(NodeConfig node, TimeSpan budget, CancellationToken cancellationToken)
    {
        try
        {
            var text = await Server(node).ScalarAsync(LookSql, budget, cancellationToken) ?? "";
            return text.Length == 0
                ? Look(ServerAnswer.Standby)
                : Look(ServerAnswer.Writes) with
                {
                    Timeline = int.Parse(text.AsSpan(0, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
                    Lsn = Lsn.Parse(text[9..]),
                };
        }
        catch (Exception e) when (IsSilence(e))
        {
            return Look(IsRefusal(e) ? ServerAnswer.Refused : ServerAnswer.Silent) with { Detail = e.Message };
        }

        ServerProbeResult Look(ServerAnswer answer) => new(node.Name, answer, TimeSpan.Zero, TimeSpan.Zero);
    }

    public async Task<ObservedSettings> ReadSettingsAsync(NodeConfig node, TimeSpan budget, CancellationToken cancellationToken)
    {
        try
        {
            var words = (await Server(node).ScalarAsync(SettingsSql, budget, cancellationToken) ?? "").Split(' ');
            return new ObservedSettings(
                words[0] == "on", words[1] == "on", TimeSpan.FromMilliseconds(int.Parse(words[2], CultureInfo.InvariantCulture)))
            {
                StandbyDelay = int.Parse(words[3], CultureInfo.InvariantCulture) is >= 0 and var delay
                    ? TimeSpan.FromMilliseconds(delay)
                    : null,
                FullPageWrites = words[4] == "on",
                MissingRights = await AgentRights.ReadMissingAsync(Server(node), budget, cancellationToken),
                RecoveryTargets = (await AskIfAllowedAsync(node, RecoveryTargetsSql, budget, cancellationToken))?.Split('\n') ?? [],
                Access = await AskIfAllowedAsync(node, HbaView.Sql, budget, cancellationToken) is { } json ? HbaView.Parse(json) : null,
            };
        }
        catch (Exception e) when (IsSilence(e))
        {
            throw new PgClusterException(
                Reason.PostgresUnavailable, $"could not query PostgreSQL on {node.Name} from this machine: {e.Message}",
                e) { Target = node.Name };
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers.Values.Where(s => s.IsValueCreated))
        {
            await server.Value.DisposeAsync();
        }
    }

    private async Task<string?> AskIfAllowedAsync(NodeConfig node, string sql, TimeSpan budget, CancellationToken cancellationToken)
    {
        try
        {
            return await Server(node).ScalarAsync(sql, budget, cancellationToken);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            return null;
        }
    }

    private static bool IsSilence(Exception e) => e is NpgsqlException or TimeoutException or SocketException or IOException;

    /// <summary>True when the role, database or password was refused, so that a retry from this host cannot help.</summary>
    internal static bool IsRefusal(Exception e) => e switch
    {
        // The database does not allow connections.
        PostgresException { SqlState: PostgresErrorCodes.ObjectNotInPrerequisiteState, InvariantSeverity: "FATAL" } => true,
        // The SQLSTATE classes for invalid authorization (28), an unknown database (3D) and access rule violations (42).
        PostgresException { SqlState: [.. var group, _, _, _] } => group is "28" or "3D" or "42",

        // An error of the driver without a network cause, such as a missing password.
        NpgsqlException { InnerException: null, IsTransient: false } => true,
        _ => false,
    };

    private PostgresConnection Server(NodeConfig node) =>
        _servers.GetOrAdd((node.Name, node.Host, node.Port), _ => new Lazy<PostgresConnection>(() => new PostgresConnection(
            new LocalPostgresOptions
            {
                NodeName = node.Name,
                Host = node.Host,
                Port = node.Port,
                DataDirectory = node.DataDirectory,
                User = config.Postgres.User,
                Database = config.Postgres.Database,
                Proof = ServerProof.Of(config),
                ConnectTimeout = config.Postgres.ConnectTimeout,
            },
            time,
            NullLogger.Instance,
            ApplicationName,
            config.Postgres.PasswordFile.Length > 0 ? config.Postgres.PasswordFile : null,
            isElsewhere: true,
            database: new(config.Postgres.Database)))).Value;
}
