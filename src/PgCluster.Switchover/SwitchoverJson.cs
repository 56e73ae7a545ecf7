using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace PgCluster.Switchover;

/// <summary>The JSON of what stands in the databases: names in snake case, enums by name, unknown properties ignored.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, UseStringEnumConverter = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(SwitchoverNodeData))]
[JsonSerializable(typeof(SwitchoverProgress))]
[JsonSerializable(typeof(SwitchoverDefinition))]
internal sealed partial class SwitchoverJson : JsonSerializerContext
{
    /// <summary>Reads what was written as JSON; null when it is not that, or nothing.</summary>
    internal static T? Read<T>(string? json, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return json is null ? null : JsonSerializer.Deserialize(json, type);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
