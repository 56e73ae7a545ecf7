using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Simulation.Contracts;

namespace PgCluster.Tests.Integration.Simulation;

public sealed class StoreContractTests
{
    [Fact]
    public async Task Real_and_simulated_etcd_behave_alike()
    {
        await using var etcd = await EtcdServer.StartAsync();
        await using var store = etcd.Connect();
        await new StoreContract(store, TimeProvider.System, TestContext.Current.CancellationToken).RunAsync();
        await Simulator.RunAsync("contract", "store");
    }
}
