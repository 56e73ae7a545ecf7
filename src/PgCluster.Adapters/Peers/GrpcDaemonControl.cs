using PgCluster.Engine.Features.Daemons;
using PgCluster.Protos.V1;

namespace PgCluster.Adapters.Peers;

/// <summary>The daemons of one machine, over gRPC.</summary>
internal sealed class GrpcDaemonControl(DaemonKeeper.DaemonKeeperClient keeper) : IDaemonControl
{
    public async Task<IReadOnlyList<ClusterDaemon>> ListAsync(CancellationToken cancellationToken) =>
        [
            .. (await keeper.ListDaemonsAsync(new ListDaemonsRequest(), cancellationToken: cancellationToken)).DaemonJson
                .Select(DaemonRecord.FromJson).OfType<ClusterDaemon>()
        ];

    public Task OrderAsync(ClusterDaemon daemon, DaemonOrder order, CancellationToken cancellationToken) => keeper.OrderDaemonAsync(
        new OrderDaemonRequest { Name = daemon.Name, Pid = daemon.Pid, StartTicks = daemon.StartTicks, OrderJson = order.ToJson() },
        cancellationToken: cancellationToken).ResponseAsync;
}
