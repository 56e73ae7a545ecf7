using Npgsql;
using PgCluster.Engine.Access;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>The agent's sessions in a database whose owner is an ordinary role.</summary>
public sealed class PrivilegedSessionTests : IAsyncLifetime
{
    private const int Attempts = 25;

    private readonly StreamingLab _lab = new();
    private readonly OwnerTraps _traps = new("app");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _lab.StartAsync("fsync = off\nshared_preload_libraries = pg_stat_statements", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE ROLE app LOGIN");
        await _lab.QueryAsync("pg01", "CREATE DATABASE app OWNER app");
        await using var owner = await OpenAsync("app");
        await _traps.SetAsync(owner);
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task A_trial_calls_no_function_whose_schema_the_owner_can_rename()
    {
        await using var careless = await OpenAsync("postgres");
        await _traps.AssertCatchCarelessAsync(careless);
        await AdministerAsync($"CREATE EXTENSION pg_stat_statements SCHEMA {OwnerTraps.ExtensionSchema}");
        await using var owner = await OpenAsync("app");

        await OwnerTraps.ExchangeSchemasWhileAsync(owner, async () =>
        {
            for (var attempt = 0; attempt < Attempts; attempt++)
            {
                Assert.Empty((await _lab["pg01"].Inspection.TryServingAsync(TrialScope.All, [], Token)).Faults);
            }
        });

        _traps.AssertNoneFired("the trials");
    }

    [Fact]
    public async Task A_setting_of_a_role_cannot_add_options_to_a_trial()
    {
        await using var owner = await OpenAsync("app");
        await OwnerTraps.RunAsync(owner, "ALTER ROLE app SET local_preload_libraries = E'x\\t-c\\tlog_statement=injected\\t-c\\ta.b='");

        var faults = (await _lab["pg01"].Inspection.TryServingAsync(TrialScope.All, [], Token)).Faults;

        Assert.Contains("$libdir/plugins/x\t-c", Assert.Single(faults).Cause, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Prewarming_calls_no_function_whose_schema_the_owner_can_rename()
    {
        await AdministerAsync($"CREATE EXTENSION pg_prewarm SCHEMA {OwnerTraps.ExtensionSchema}");
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT 1");
        await using var owner = await OpenAsync("app");
        List<Exception?> refusals = [];

        await OwnerTraps.ExchangeSchemasWhileAsync(owner, async () =>
        {
            for (var attempt = 0; attempt < Attempts; attempt++)
            {
                refusals.Add(await Record.ExceptionAsync(PrewarmAsync));
            }
        });

        _traps.AssertNoneFired("prewarming");
        const string Remedy = "ALTER EXTENSION pg_prewarm SET SCHEMA pg_catalog";
        Assert.All(refusals, refusal => Assert.Contains(Remedy, refusal?.Message, StringComparison.Ordinal));
        await AdministerAsync(Remedy);
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT 1");
        Assert.True(await PrewarmAsync() > 0);
        _traps.AssertNoneFired("prewarming");

        Task<long?> PrewarmAsync() => _lab["pg02"].Queries.PrewarmAsync(_lab.Address("pg01"), Token);
    }

    [Fact]
    public async Task The_state_of_a_move_is_read_without_the_expressions_of_its_relation()
    {
        await using var owner = await OpenAsync("app");
        Assert.Null(await ReadAsync());
        await OwnerTraps.RunAsync(owner, """
            CREATE SCHEMA pgcluster_switchover;
            CREATE TABLE pgcluster_switchover.state AS SELECT 'calm'::traps.mood AS current_state, gen_random_uuid() AS run_id;
            CREATE INDEX ON pgcluster_switchover.state (run_id) WHERE traps.fire('index')
            """);

        Assert.True(await ReadAsync() is ("calm", not null));
        _traps.AssertNoneFired("the read of a table");

        await OwnerTraps.RunAsync(owner, """
            DROP TABLE pgcluster_switchover.state;
            CREATE VIEW pgcluster_switchover.state AS SELECT traps.fire('view') AS current_state, NULL::uuid AS run_id
            """);

        Assert.Equal(Reason.PostgresUnavailable, (await Assert.ThrowsAsync<PgClusterException>(ReadAsync)).Reason);
        _traps.AssertNoneFired("the read of a view");

        Task<SourcePointer?> ReadAsync() => _lab["pg01"].Queries.ReadPointerAsync("app", Token);
    }

    private async Task AdministerAsync(string sql)
    {
        await using var session = await OpenAsync("postgres");
        await OwnerTraps.RunAsync(session, $"SET role = none; SET search_path = pg_catalog; {sql}");
    }

    private async Task<NpgsqlConnection> OpenAsync(string user)
    {
        var session = new NpgsqlConnection(PostgresInstance.ConnectionString(_lab.Options("pg01").Port, "app", user));
        await session.OpenAsync(Token);
        return session;
    }
}
