using System.Text.Json.Serialization.Metadata;
using Grpc.Core;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;
using PgCluster.Protos.V1;

namespace PgCluster.Adapters.Peers;

/// <summary>The settings of a node's agent over gRPC.</summary>
internal sealed class GrpcSettingsAgent(string node, SettingsAgent.SettingsAgentClient agent) : ISettingsAgent
{
    public Task<NodeConfiguration> ReadAsync(CancellationToken cancellationToken) =>
        ParseAsync(agent.ReadSettingsAsync(new(), cancellationToken: cancellationToken), EngineJson.Default.NodeConfiguration);

    public Task<SettingsTrial> TryAsync(SettingsRevision revision, CancellationToken cancellationToken) => ParseAsync(
        agent.TrySettingsAsync(new() { RevisionJson = revision.ToJson() }, cancellationToken: cancellationToken),
        EngineJson.Default.SettingsTrial);

    public Task<NodeConfiguration> ConfirmAsync(long revision, CancellationToken cancellationToken) => ParseAsync(
        agent.ConfirmSettingsAsync(new() { Revision = revision }, cancellationToken: cancellationToken),
        EngineJson.Default.NodeConfiguration);

    public async Task<IReadOnlyList<string>> ResetAlteredAsync(
        IReadOnlyList<string> names, bool dryRun, CancellationToken cancellationToken) =>
        [.. (await agent.ResetAlteredAsync(new() { Names = { names }, DryRun = dryRun }, cancellationToken: cancellationToken)).Names];

    private async Task<T> ParseAsync<T>(AsyncUnaryCall<SettingsResponse> call, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return EngineJson.Read((await call).Json, type) ?? throw PeerFailures.Unreadable(Reason.AgentUnreachable, "agent", node);
        }
        catch (PgClusterException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            throw new PgClusterException(
                Reason.NotSupportedHere, $"the agent of {node} is too old to manage settings", e) { Target = node };
        }
    }
}
