using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using PgCluster.Engine.Access;

namespace PgCluster.Adapters.Postgres;

/// <summary>Queries a server that has no agent, with the statements that an agent would use.</summary>
internal sealed class RemoteServer : IRemoteServer
{
    private readonly ServerInstance _server;
    private readonly ServerSql _db;
    private readonly DurabilityProbe _durability = new();

    public RemoteServer(NodeConfig node, ClusterConfig cluster, TimeProvider time)
    {
        var config = cluster.Postgres;
        var options = new LocalPostgresOptions
        {
            NodeName = node.Name,
            Host = node.Host,
            Port = node.Port,
            IsRemote = true,
            DataDirectory = "",
            LogFile = "-",
            User = config.User,
            Database = config.Database,
            PassFile = config.PasswordFile,
            Proof = ServerProof.Of(cluster),
            ConnectTimeout = config.ConnectTimeout,
        };
        _server = new(options, time, NullLogger.Instance);
        _db = new(_server, tracker: null);
        Queries = new ServerQueries(_server, _db);
    }

    public IServerQueries Queries { get; }

    public async Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken)
    {
        try
        {
            var json = (await _db.ScalarAsync(ProbeQuery.Sql, cancellationToken))!;
            var status = ProbeQuery.Parse(json, postmasterPid: 0);
            if (status.PendingSettings.Count != 0)
            {
                status = ProbeQuery.WithPending(status, await AskAsync(ProbeQuery.PendingSql));
            }

            return status with { DurabilityGaps = await _durability.ReadAsync(json, status, AskAsync) };
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or System.Net.Sockets.SocketException)
        {
            throw _server.Unavailable($"could not be queried as {_server.Options.User}", e);
        }

        Task<string?> AskAsync(string sql) => _db.AskIfAllowedAsync(sql, cancellationToken);
    }

    public Task<ServingSurvey> TryServingAsync(TrialScope scope, CancellationToken cancellationToken) =>
        new ServingTrial(_server, _db.Connection).RunAsync(scope, [], cancellationToken);

    public Task<UnloggedTables> GetUnloggedTablesAsync(CancellationToken cancellationToken) =>
        UnloggedTableSearch.RunAsync(_server, _db, cancellationToken);

    public async Task<NodeInspection> InspectAsync(CancellationToken cancellationToken)
    {
        await using var sql = new PostgresConnection(_server.Options, _server.Time, _server.Logger);
        var (errors, unread) = await ConfigurationCheck.RunAsync(
            text => sql.ScalarAsync(text, _server.Options.ConnectTimeout, cancellationToken),
            tryStart: () => Task.FromResult<string?>(null));
        return new(errors, unread, [], []);
    }

    public async ValueTask DisposeAsync()
    {
        await _db.DisposeAsync();
        _server.Dispose();
    }
}
