using System.Globalization;
using System.Text.Json;

namespace PgCluster.Adapters.Postgres;

/// <content>The sessions of clients.</content>
internal sealed partial class LocalPostgresServer
{
    public Task<IReadOnlyList<PauseBlocker>> GetOpenTransactionsAsync(TimeSpan olderThan, CancellationToken cancellationToken) => ReadSessionsAsync(
        new PauseBlocker { Node = _options.NodeName, Pid = 0 }, "xact_start",
        string.Create(CultureInfo.InvariantCulture, $"xact_start < clock_timestamp() - make_interval(secs => {olderThan.TotalSeconds:R})"), cancellationToken);

    public Task<IReadOnlyList<ClientSession>> GetSessionsAsync(CancellationToken cancellationToken) => ReadSessionsAsync(
        new ClientSession { Node = _options.NodeName, Pid = 0 }, "backend_start", $"application_name <> '{ServerProbe.ApplicationName}'", cancellationToken);

    public async Task<int> TerminateSessionsAsync(IReadOnlyList<int> pids, CancellationToken cancellationToken)
    {
        if (pids.Count == 0)
        {
            return 0;
        }

        // Materialized, because the planner may otherwise call pg_terminate_backend before it looks at the other conditions.
        var list = string.Join(',', pids.Select(pid => pid.ToString(CultureInfo.InvariantCulture)));
        var count = await RunSqlAsync(
            $"""
            WITH victims AS MATERIALIZED (SELECT pid FROM pg_stat_activity s WHERE pid IN ({list}) AND backend_type = 'client backend' AND {AgentRights.MayEnd})
            SELECT count(*) FROM victims WHERE pg_terminate_backend(pid)
            """,
            _options.ConnectTimeout, cancellationToken);
        return int.Parse(count!, CultureInfo.InvariantCulture);
    }

    private async Task<IReadOnlyList<T>> ReadSessionsAsync<T>(T blank, string since, string condition, CancellationToken cancellationToken)
        where T : ServerSession
    {
        var json = await RunSqlAsync(
            $"""
            SELECT json_agg(json_build_object('pid', pid, 'user', usename, 'database', datname, 'application', application_name, 'state', state,
              'age', extract(epoch FROM clock_timestamp() - {since})) ORDER BY {since})::text
            FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND application_name <> '{PostgresConnection.ApplicationName}' AND {condition}
            """,
            _options.ConnectTimeout, cancellationToken);
        using var document = JsonDocument.Parse(json ?? "[]");
        return [.. document.RootElement.EnumerateArray().Select(row => blank with
        {
            Pid = row.GetProperty("pid").GetInt32(),
            User = row.GetProperty("user").GetString() ?? "",
            Database = row.GetProperty("database").GetString() ?? "",
            Application = row.GetProperty("application").GetString() ?? "",
            State = row.GetProperty("state").GetString() ?? "",
            AgeSeconds = row.GetProperty("age").GetDouble(),
        })];
    }
}
