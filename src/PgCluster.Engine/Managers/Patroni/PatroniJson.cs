using System.Globalization;
using System.Text.Json;

namespace PgCluster.Engine.Managers.Patroni;

/// <summary>Reads Patroni's JSON, in which any property may be absent, and values keep the form in which an operator wrote them.</summary>
internal static class PatroniJson
{
    public static JsonElement Child(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var child) ? child : default;

    public static IEnumerable<JsonProperty> Properties(this JsonElement json) =>
        json.ValueKind == JsonValueKind.Object ? json.EnumerateObject() : [];

    public static IEnumerable<JsonElement> Items(this JsonElement json) =>
        json.ValueKind == JsonValueKind.Array ? json.EnumerateArray() : [];

    /// <summary>A string, number or boolean as text; null for anything else.</summary>
    public static string? Text(this JsonElement json, string name) => json.Child(name) switch
    {
        { ValueKind: JsonValueKind.String } text => text.GetString(),
        { ValueKind: JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False } value => value.GetRawText(),
        _ => null,
    };

    public static long? Number(this JsonElement json, string name) =>
        long.TryParse(json.Text(name), CultureInfo.InvariantCulture, out var number) ? number : null;

    public static bool Flag(this JsonElement json, string name) => json.Text(name)?.ToUpperInvariant() is "TRUE" or "ON" or "YES" or "1";
}
