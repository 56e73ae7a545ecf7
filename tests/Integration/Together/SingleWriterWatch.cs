using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Integration.Together;

/// <summary>Queries every server directly, and fails if a primary still responds after a newer primary has responded.</summary>
internal sealed class SingleWriterWatch(TogetherLab lab)
{
    private const string TimelineSql =
        "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) || system_identifier FROM pg_control_system() WHERE NOT pg_is_in_recovery()";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    private volatile Primary _newest = new("", "", 0);

    public Task WatchAsync(CancellationToken stop) => Task.WhenAll(lab.Config.Nodes.Select(node => WatchAsync(node, stop)));

    private async Task WatchAsync(NodeConfig node, CancellationToken stop)
    {
        // A drain does not wait for sessions with this application name.
        await using var server = new PostgresConnection(
            new() { NodeName = node.Name, Port = node.Port, DataDirectory = node.DataDirectory, PassFile = lab.Info.PasswordFile },
            TimeProvider.System, NullLogger.Instance, ServerProbe.ApplicationName);
        while (!stop.IsCancellationRequested)
        {
            var before = _newest;
            try
            {
                if (await server.ScalarAsync(TimelineSql, TimeSpan.FromSeconds(1), CancellationToken.None) is { } timeline
                    && new Primary(node.Name, timeline[8..], Convert.ToInt32(timeline[..8], 16)) is var seen && seen != before)
                {
                    // A major upgrade and its rollback change the system identifier, and with it the meaning of timelines.
                    var isNewer = seen.System == before.System ? seen.Timeline > before.Timeline
                        : seen.System
                            == (await ClusterState.ReadAsync(lab.Store, lab.Config, CancellationToken.None)).Cluster!.SystemIdentifier;
                    Assert.True(isNewer, $"two writers: {seen} responded after {before}");
                    _newest = seen;
                }
            }
            catch (Exception e) when (e is NpgsqlException or TimeoutException)
            {
                // A server that is down or frozen accepts no writes.
            }

            await Task.Delay(Interval, CancellationToken.None);
        }
    }

    private sealed record Primary(string Node, string System, int Timeline);
}
