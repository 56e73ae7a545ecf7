using PgCluster.Engine.Features.Delegation;
using PgCluster.Protos.V1;

namespace PgCluster.Adapters.Peers;

/// <summary>The operations of a node's agent over gRPC.</summary>
internal sealed class GrpcOperationHost(string node, Protos.V1.OperationHost.OperationHostClient host) : IOperationHost
{
    public async Task<bool> StartAsync(OperationOrder order, CancellationToken cancellationToken) =>
        (await host.StartOperationAsync(new() { OrderJson = order.ToJson() }, cancellationToken: cancellationToken)).Started;

    public async Task<OperationStatus?> WatchAsync(string? id, int knownEvents, CancellationToken cancellationToken)
    {
        var request = new WatchOperationRequest { Id = id ?? "", KnownEvents = knownEvents };
        var answer = await host.WatchOperationAsync(request, cancellationToken: cancellationToken);
        return answer.ProgressJson.Length == 0
            ? null
            : OperationStatus.FromJson(answer.ProgressJson) ?? throw PeerFailures.Unreadable(Reason.AgentUnreachable, "agent", node);
    }

    public Task CancelAsync(string id, CancellationToken cancellationToken) =>
        host.CancelOperationAsync(new() { Id = id }, cancellationToken: cancellationToken).ResponseAsync;
}
