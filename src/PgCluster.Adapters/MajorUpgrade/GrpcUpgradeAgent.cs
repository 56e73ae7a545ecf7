using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grpc.Core;
using PgCluster.Adapters.Peers;
using PgCluster.Engine;
using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Protos.V1;

namespace PgCluster.Adapters.MajorUpgrade;

/// <summary>An agent's part in a major upgrade, over gRPC.</summary>
internal sealed class GrpcUpgradeAgent(string node, UpgradeAgent.UpgradeAgentClient agent) : IUpgradeAgent
{
    public Task<UpgradeSurvey> SurveyAsync(CancellationToken cancellationToken) =>
        ReadAsync(agent.SurveyDataAsync(new(), cancellationToken: cancellationToken), EngineJson.Default.UpgradeSurvey);

    public Task<VersionTrial> TryAsync(int version, UpgradeSurvey? survey, CancellationToken cancellationToken)
    {
        var json = survey is null ? "" : JsonSerializer.Serialize(survey, EngineJson.Default.UpgradeSurvey);
        return ReadAsync(
            agent.TryVersionAsync(new() { Version = version, SurveyJson = json }, cancellationToken: cancellationToken),
            EngineJson.Default.VersionTrial);
    }

    public Task<RehearsalResult> RehearseAsync(RehearsalOrder order, CancellationToken cancellationToken) => ReadAsync(
        agent.RehearseAsync(
            new() { Id = order.Id, Version = order.To, WithData = order.WithData, KeepsServer = order.KeepsServer },
            cancellationToken: cancellationToken),
        EngineJson.Default.RehearsalResult);

    public async Task KeepRehearsalAsync(string id, TimeSpan length, CancellationToken cancellationToken) =>
        await agent.KeepRehearsalAsync(new() { Id = id, Seconds = (uint)length.TotalSeconds }, cancellationToken: cancellationToken);

    public async Task PrepareAsync(OperationToken operation, int to, CancellationToken cancellationToken) =>
        await agent.PrepareAsync(new() { Operation = PeerMessages.ToWire(operation), Version = to }, cancellationToken: cancellationToken);

    public async Task<Lsn> StopAsync(OperationToken operation, CancellationToken cancellationToken) =>
        new((await agent.StopAsync(Step(operation), cancellationToken: cancellationToken)).Checkpoint);

    public async Task StopForRollbackAsync(OperationToken operation, CancellationToken cancellationToken) =>
        await agent.StopForRollbackAsync(Step(operation), cancellationToken: cancellationToken);

    public async Task<UpgradedData> ConvertAsync(OperationToken operation, Lsn checkpoint, CancellationToken cancellationToken)
    {
        var response = await agent.ConvertAsync(Step(operation, checkpoint), cancellationToken: cancellationToken);
        return new(response.SystemIdentifier, new(response.Checkpoint));
    }

    public async Task LinkAsync(OperationToken operation, Lsn checkpoint, CancellationToken cancellationToken) =>
        await agent.LinkAsync(Step(operation, checkpoint), cancellationToken: cancellationToken);

    public async Task<ReadOnlyMemory<byte>> ReadPackageAsync(string id, long offset, CancellationToken cancellationToken) =>
        (await agent.ReadPackageAsync(new() { Id = id, Offset = offset }, cancellationToken: cancellationToken)).Content.Memory;

    public async Task AnalyzeAsync(CancellationToken cancellationToken) =>
        await agent.AnalyzeAsync(new(), cancellationToken: cancellationToken);

    private static UpgradeStepRequest Step(OperationToken operation, Lsn checkpoint = default) =>
        new() { Operation = PeerMessages.ToWire(operation), Checkpoint = checkpoint.Value };

    private async Task<T> ReadAsync<T>(AsyncUnaryCall<UpgradeDocument> call, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return EngineJson.Read((await call).Json, type) ?? throw PeerFailures.Unreadable(Reason.AgentUnreachable, "agent", node);
        }
        catch (PgClusterException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            throw new PgClusterException(Reason.NotSupportedHere, "its agent is too old for a major upgrade", e)
            { Target = node, Remedy = "upgrade PgCluster on every node first" };
        }
    }
}
