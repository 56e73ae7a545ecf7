using PgCluster.Adapters.Postgres;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class UnloggedTableSearchTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Tables_are_found_in_every_tablespace_without_a_login_to_the_other_databases()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01", "allow_in_place_tablespaces = on");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "CREATE TABLESPACE other LOCATION ''");
        await CreateAsync(options, "plain", "CREATE UNLOGGED TABLE a AS SELECT 1");
        await CreateAsync(options, "spaced", "CREATE UNLOGGED TABLE b TABLESPACE other AS SELECT 1");
        await PostgresLab.QueryAsync(options, "CREATE DATABASE logged");

        var found = await server.Inspection.GetUnloggedTablesAsync(Token);

        Assert.Equal(["plain.public.a", "spaced.public.b"], found.Names);
        Assert.Empty(found.Unread);
        await Poll.UntilAsync("the sessions are counted", async () => await SessionsAsync(options, "spaced") == "2");
        Assert.Equal("0", await SessionsAsync(options, "logged"));
    }

    private static async Task CreateAsync(LocalPostgresOptions options, string database, string sql)
    {
        await PostgresLab.QueryAsync(options, $"CREATE DATABASE {database}");
        await PostgresLab.QueryAsync(options with { Database = database }, sql);
    }

    private static Task<string?> SessionsAsync(LocalPostgresOptions options, string database) =>
        PostgresLab.QueryAsync(options, $"SELECT sessions FROM pg_stat_database WHERE datname = '{database}'");
}
