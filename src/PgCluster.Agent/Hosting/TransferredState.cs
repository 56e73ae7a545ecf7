using System.Text.Json;
using System.Text.Json.Serialization;
using PgCluster.Engine.Node;
using PgCluster.Engine.Poolers;
using PgCluster.Handoff;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// The state that a daemon transfers to its successor. It excludes the leader lease, which any next agent of the node takes over in etcd.
/// </summary>
/// <param name="Pauses">The pause of each controlled pooler, by pooler name.</param>
/// <param name="Node">The agent's state; null for other daemons.</param>
internal sealed record TransferredState(IReadOnlyDictionary<string, KeptPause> Pauses, NodeMemory? Node)
{
    // Increment only for a change that an older process cannot handle. Unknown fields are ignored.
    private const int Version = 1;

    public static TransferredState Empty { get; } = new(new Dictionary<string, KeptPause>(), null);

    public StateSnapshot ToSnapshot() => new(Version, JsonSerializer.SerializeToUtf8Bytes(this, DaemonJson.Default.TransferredState));

    /// <exception cref="HandoffRefusedException">This process cannot use the snapshot.</exception>
    public static TransferredState Read(StateSnapshot? snapshot, string? applicationVersion)
    {
        if (snapshot is not { Version: <= Version })
        {
            throw new HandoffRefusedException(
                $"pgcluster {ProductVersion.Text} cannot read the handoff state of {applicationVersion ?? "an unknown version"} "
                    + $"({(snapshot is null ? "no state was sent" : $"format {snapshot.Version}")}; "
                    + $"this version reads up to format {Version}); "
                    + $"stop the running daemon, then start this version");
        }

        try
        {
            return JsonSerializer.Deserialize(snapshot.Content.Span, DaemonJson.Default.TransferredState)
                ?? throw new JsonException("the state is null");
        }
        catch (JsonException e)
        {
            throw new HandoffRefusedException($"could not read the handoff state of the running daemon: {e.Message}");
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, Converters = [typeof(LsnJsonConverter)])]
[JsonSerializable(typeof(TransferredState))]
internal sealed partial class DaemonJson : JsonSerializerContext;
