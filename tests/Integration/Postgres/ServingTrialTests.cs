using PgCluster.Engine.Access;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class ServingTrialTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_trial_finds_the_faults_and_needs_of_databases_with_unusual_names_and_defaults()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, """CREATE DATABASE "a;b 'é" ENCODING LATIN1 LOCALE 'C' TEMPLATE template0""");
        await PostgresLab.QueryAsync(options, "CREATE DATABASE shop");
        await PostgresLab.QueryAsync(options with { Database = "a;b 'é" }, "CREATE DATABASE é");
        await PostgresLab.QueryAsync(options with { Database = "shop" }, """
            CREATE EXTENSION hstore; CREATE EXTENSION pg_stat_statements; CREATE ROLE owner VALID UNTIL '-infinity';
            CREATE VIEW pg_proc AS SELECT 1; REVOKE ALL ON DATABASE shop FROM PUBLIC, postgres;
            ALTER DATABASE shop SET search_path = public, pg_catalog; ALTER DATABASE shop SET role = owner;
            ALTER DATABASE shop SET statement_timeout = 1; ALTER DATABASE shop SET default_transaction_read_only = on
            """);

        var survey = await server.Inspection.TryServingAsync(TrialScope.All, [], Token);

        Assert.Equal(
            [("shop", "extension pg_stat_statements", true), ("\uFFFD", "a new session", false)],
            survey.Faults.Select(fault => (fault.Subject, fault.Part, fault.IsCertain)).OrderByDescending(fault => fault.IsCertain));
        Assert.False(survey.IsReadOnly);
        Assert.Contains("hstore", survey.Needs.Libraries);
        Assert.Contains($"postgresql-{PostgresInstance.Major}", survey.Needs.Packages);
        Assert.Equal(0, survey.Access.Roles["owner"].ValidSeconds);
        Assert.Empty(survey.Access.Databases["shop"].Grantees!);
    }

    [Fact]
    public async Task A_trial_that_the_agent_role_may_not_run_is_inconclusive()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        await lab.Open(options).Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "CREATE DATABASE shop");
        await PostgresLab.QueryAsync(options, "CREATE ROLE agent LOGIN; REVOKE ALL ON DATABASE shop FROM PUBLIC; CREATE EXTENSION hstore");

        var survey = await lab.Open(options with { User = "agent" }).Inspection.TryServingAsync(TrialScope.All, [], Token);

        Assert.Equal([("shop", false)], survey.Faults.Select(fault => (fault.Subject, fault.IsCertain)));
        Assert.NotNull(survey.Access.Doubt);
    }
}
