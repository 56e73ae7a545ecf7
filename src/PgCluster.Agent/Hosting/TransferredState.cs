using System.Text.Json;
using System.Text.Json.Serialization;
using PgCluster.Engine.Node;
using PgCluster.Engine.Poolers;
using PgCluster.Handoff;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// What a daemon's successor goes on from. A leader's lease is not in it: that stands in etcd, and the node's next agent takes it over
/// there, whoever it is.
/// </summary>
/// <param name="Pauses">What is held of each pooler that the process keeps, by its name.</param>
/// <param name="Node">What the agent of a node remembers; null for a process that is none.</param>
internal sealed record TransferredState(IReadOnlyDictionary<string, KeptPause> Pauses, NodeMemory? Node)
{
    // Only what an older process could not go on from gets the next one: it skips what it does not know.
    private const int Version = 1;

    /// <summary>That of a process which knows nothing that anybody needs.</summary>
    public static TransferredState Empty { get; } = new(new Dictionary<string, KeptPause>(), null);

    public StateSnapshot ToSnapshot() => new(Version, JsonSerializer.SerializeToUtf8Bytes(this, DaemonJson.Default.TransferredState));

    /// <exception cref="HandoffRefusedException">It is not one that this process can go on from.</exception>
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
