using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>
/// Sessions and programs of the agent, where an administrator has given applications defaults that these cannot work with.
/// </summary>
public sealed class OwnSessionTests : IAsyncDisposable
{
    // Possible application defaults. A probe by the agent finishes within the shortest of these timeouts.
    private const string ForApplications = """
        default_transaction_isolation = serializable
        default_transaction_read_only = on
        default_transaction_deferrable = on
        statement_timeout = 200ms
        lock_timeout = 10ms
        idle_in_transaction_session_timeout = 200ms
        idle_session_timeout = 30s
        search_path = 'public, pg_catalog'
        datestyle = 'SQL, DMY'
        intervalstyle = 'sql_standard'
        """;

    private const string Defaults = """
        SELECT concat_ws(' ', current_setting('default_transaction_deferrable'), current_setting('default_transaction_isolation'),
          current_setting('default_transaction_read_only'), split_part(current_setting('DateStyle'), ',', 1), current_setting('IntervalStyle'), current_setting('search_path'))
        """;

    private const string Limits =
        "SELECT string_agg(name, ' ') FROM pg_settings WHERE name ~ '^(statement|lock|transaction|idle.*_session)_timeout$' AND "
            + "setting <> '0'";

    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task Application_defaults_do_not_affect_the_sessions_of_the_agent()
    {
        await _lab.StartAsync(ForApplications, "pg01", "pg02");
        var sql = new PostgresConnection(_lab.Options("pg02"), TimeProvider.System, NullLogger.Instance);
        await using (sql)
        {
            Assert.Equal("off read committed off ISO postgres pg_catalog", await sql.ScalarAsync(Defaults, TimeSpan.FromSeconds(5), Token));
            Assert.Null(await sql.ScalarAsync(Limits, TimeSpan.FromSeconds(5), Token));
        }

        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01"), false, null, Token);
        await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        await _lab["pg02"].Replication.PromoteAsync(Token);
        await _lab["pg01"].Queries.CheckpointAsync(Token);
        await _lab["pg01"].Process.KillAsync(Token);
        await _lab["pg01"].StandbySource.RewindAsync(_lab.Address("pg02"), false, Token);
        await _lab["pg01"].Process.StartAsync(Token);
        await _lab.StreamsAsync("pg01");
    }

    /// <summary>The oldest and the newest know different settings, and one that a server does not know would keep the agent out.</summary>
    [Theory]
    [Trait("Run", "all")]
    [InlineData(13)]
    [InlineData(18)]
    public async Task Every_version_lets_the_agent_in(int major)
    {
        await using var server = PostgresInstance.Of(
            await PostgresVersion.GetAsync(major), major < 17 ? "statement_timeout=100ms" : "transaction_timeout=100ms",
            "default_transaction_isolation=serializable");
        await server.InitializeAsync();
        await using var sql = new PostgresConnection(
            new LocalPostgresOptions { NodeName = "pg01", Port = server.Port, DataDirectory = "/nowhere" }, TimeProvider.System,
            NullLogger.Instance);
        Assert.Null(await sql.ScalarAsync(Limits, TimeSpan.FromSeconds(5), Token));
        Assert.Equal("done", await sql.ScalarAsync("SELECT 'done' FROM pg_sleep(0.3)", TimeSpan.FromSeconds(5), Token));
    }
}
