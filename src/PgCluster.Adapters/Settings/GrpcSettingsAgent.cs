using System.Text.Json.Serialization.Metadata;
using Grpc.Core;
using PgCluster.Adapters.Peers;
using PgCluster.Engine;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;
using PgCluster.Protos.V1;

namespace PgCluster.Adapters.Settings;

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

    public async Task<ServerLogins?> ReadLoginsAsync(string knownDigest, CancellationToken cancellationToken) =>
        await ReceiveAsync(agent.ReadLoginsAsync(new() { KnownDigest = knownDigest }, cancellationToken: cancellationToken))
            is { Length: > 0 } json ? Parse(json, EngineJson.Default.ServerLogins) : null;

    private async Task<T> ParseAsync<T>(AsyncUnaryCall<SettingsResponse> call, JsonTypeInfo<T> type)
        where T : class => Parse(await ReceiveAsync(call), type);

    private T Parse<T>(string json, JsonTypeInfo<T> type)
        where T : class => EngineJson.Read(json, type) ?? throw PeerFailures.Unreadable(Reason.AgentUnreachable, "agent", node);

    private async Task<string> ReceiveAsync(AsyncUnaryCall<SettingsResponse> call)
    {
        try
        {
            return (await call).Json;
        }
        catch (PgClusterException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            throw new PgClusterException(
                Reason.NotSupportedHere, $"the agent of {node} is too old to manage settings", e) { Target = node };
        }
    }
}
