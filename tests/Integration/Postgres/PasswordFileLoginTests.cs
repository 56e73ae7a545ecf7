using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>The agent reads postgres.password_file as libpq does, for each login.</summary>
public sealed class PasswordFileLoginTests
{
    private const string ShortLine = "old-host:5432:postgres\n";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_line_that_libpq_skips_is_skipped_and_a_new_password_is_used()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("", "pg01");
        await lab.QueryAsync("pg01", "ALTER ROLE postgres PASSWORD 'hush'");
        await lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        Write(
            Path.Combine(lab.Options("pg01").DataDirectory, "pg_hba.conf"),
            "host all all 127.0.0.1/32 scram-sha-256\nhost replication all 127.0.0.1/32 scram-sha-256\n");
        var file = Path.Combine(lab.Root, "pgpass");
        Write(file, ShortLine + "*:*:*:postgres:hush\n");
        await lab.Reopen("pg01", o => o with { PassFile = file }).Process.StartAsync(Token).WaitAsync(Poll.Budget, Token);

        var server = lab.Reopen("pg01", o => o with { PassFile = file });
        var connection = UpstreamConfig.BuildConnectionInfo(lab.Options("pg01") with { PassFile = file }, null, lab.Address("pg01"));
        var link = new UpstreamLink(lab.Options("pg01"), lab.Address("pg01"), connection);
        Write(file, ShortLine);
        var refused = await server.ProbeAsync(Token);
        Assert.True(refused.RefusesAgent && refused.Evidence.Contains("no password was found", StringComparison.Ordinal), refused.Evidence);
        await Assert.ThrowsAsync<Npgsql.NpgsqlException>(() => link.ReadAsync(Token));

        Write(file, "*:*:*:postgres:outdated\n");
        Assert.Contains("28P01", (await server.ProbeAsync(Token)).Evidence, StringComparison.Ordinal);

        Write(file, ShortLine + "*:*:*:postgres:hush\n");
        Assert.Equal(NodeState.Running, (await server.ProbeAsync(Token)).State);
        Assert.Equal("pg01", (await link.ReadAsync(Token)).Name);
    }

    private static void Write(string file, string text) =>
        DurableFile.Write(file, text, UnixFileMode.UserRead | UnixFileMode.UserWrite, PostgresLab.Account);
}
