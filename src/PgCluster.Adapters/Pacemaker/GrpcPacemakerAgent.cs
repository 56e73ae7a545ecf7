using Grpc.Core;
using PgCluster.Adapters.Peers;
using PgCluster.Engine.Managers.Pacemaker;
using PgCluster.Protos.V1;

namespace PgCluster.Adapters.Pacemaker;

/// <summary>The Pacemaker calls of a node's agent over gRPC.</summary>
internal sealed class GrpcPacemakerAgent(CallInvoker invoker) : IPacemakerAgent
{
    private readonly PacemakerAgent.PacemakerAgentClient _agent = new(invoker);

    public async Task<IReadOnlyList<string>> SimulateMoveAsync(string target, CancellationToken cancellationToken) =>
        [.. (await _agent.SimulateMoveAsync(new SimulateMoveRequest { Target = target }, cancellationToken: cancellationToken)).Actions];

    public Task MoveAsync(OperationToken operation, string target, CancellationToken cancellationToken) =>
        _agent.MoveAsync(
            new MoveRequest { Operation = PeerMessages.ToWire(operation), Target = target },
            cancellationToken: cancellationToken).ResponseAsync;

    public async Task<Promotion> WaitForPromotionAsync(OperationToken operation, string node, CancellationToken cancellationToken) =>
        PeerMessages.FromWire(
            await _agent.WaitForPromotionAsync(
                new WaitForPromotionRequest { Operation = PeerMessages.ToWire(operation), Node = node },
                cancellationToken: cancellationToken));

    public Task ClearMoveAsync(CancellationToken cancellationToken) =>
        _agent.ClearMoveAsync(new ClearMoveRequest(), cancellationToken: cancellationToken).ResponseAsync;

    public Task SetStandbyAsync(OperationToken operation, string node, CancellationToken cancellationToken) =>
        _agent.SetStandbyAsync(
            new SetStandbyRequest { Operation = PeerMessages.ToWire(operation), Node = node },
            cancellationToken: cancellationToken).ResponseAsync;

    public async Task<string> SettleAsync(OperationToken operation, UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var request = new SettleRequest
        {
            Operation = PeerMessages.ToWire(operation),
            UpstreamName = upstream.Name,
            UpstreamHost = upstream.Host,
            UpstreamPort = upstream.Port,
        };
        return (await _agent.SettleAsync(request, cancellationToken: cancellationToken)).Done;
    }
}
