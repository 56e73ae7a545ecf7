using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PgCluster.Agent.Hosting;
using PgCluster.Engine;
using PgCluster.Engine.Managers.Pacemaker;
using PgCluster.Switchover;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Store;

/// <summary>
/// Each file in Released/ is named after a release's commit. It has every record that was new or changed in that release, with all
/// properties set, as that release's own serializer wrote it. A derived value that no release reads may be omitted.
/// </summary>
public sealed class ReleasedRecordTests
{
    private static readonly JsonSerializerContext[] Contexts =
        [EngineJson.Default, CleanupJson.Default, SwitchoverJson.Default, DaemonJson.Default];

    public static TheoryData<string> Releases => [.. SourceTree.Files("tests/Unit/Store/Released", "*.txt")];

    [Theory]
    [MemberData(nameof(Releases))]
    public void Every_record_is_read_and_written_again_without_a_loss(string release) => Assert.Empty(
        from line in File.ReadLines(SourceTree.PathOf(release))
        let sample = line.Split(' ', 2)
        let type = Contexts.Select(context => context.GetType().GetProperty(sample[0])?.GetValue(context)).OfType<JsonTypeInfo>().First()
        let rewritten = JsonSerializer.Serialize(JsonSerializer.Deserialize(sample[1], type), type)
        from lost in Values(JsonNode.Parse(sample[1])).Except(Values(JsonNode.Parse(rewritten)))
        select sample[0] + lost);

    private static IEnumerable<string> Values(JsonNode? node) => node switch
    {
        null => [],
        JsonObject properties => properties.SelectMany(property => Values(property.Value)),
        JsonArray items => items.SelectMany(Values),
        _ => [$"{node.GetPath()} = {node}"],
    };
}
