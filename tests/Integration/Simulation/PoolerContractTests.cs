using Npgsql;
using PgCluster.Engine.Ports;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Simulation.Contracts;

namespace PgCluster.Tests.Integration.Simulation;

public sealed class PoolerContractTests(PostgresInstance postgres) : IClassFixture<PostgresInstance>
{
    [Fact]
    [Trait("Run", "all")]
    public async Task Real_and_simulated_PgBouncer_behave_alike()
    {
        await using var bouncer = await PgBouncerServer.StartAsync(postgres);
        await using var console = bouncer.Console();
        await new PoolerContract(new RealLab(bouncer, console), TimeProvider.System, TestContext.Current.CancellationToken).RunAsync();
        await Simulator.RunAsync("contract", "pooler");
    }

    private sealed class RealLab(PgBouncerServer bouncer, IPoolerConsole console) : IPoolerLab
    {
        public IPoolerConsole Console => console;

        public async Task CommitAsync() => await (await BeginAsync())();

        public async Task<Func<Task>> BeginAsync()
        {
            var client = await bouncer.OpenClientAsync();
            await RunAsync(client, "BEGIN; SELECT 1");
            return async () =>
            {
                await RunAsync(client, "COMMIT");
                await client.DisposeAsync();
            };
        }

        private static async Task RunAsync(NpgsqlConnection client, string sql)
        {
            await using var command = new NpgsqlCommand(sql, client);
            await command.ExecuteNonQueryAsync(TestContext.Current.CancellationToken);
        }
    }
}
