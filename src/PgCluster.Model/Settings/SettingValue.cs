using System.Globalization;

namespace PgCluster;

/// <summary>Converts the text of a PostgreSQL setting to a value that compares correctly.</summary>
internal static class SettingValue
{
    private static readonly Dictionary<string, double> BytesOrMilliseconds = new(StringComparer.Ordinal)
    {
        ["B"] = 1, ["kB"] = 1 << 10, ["MB"] = 1 << 20, ["GB"] = 1 << 30, ["TB"] = 1L << 40,
        ["us"] = 0.001, ["ms"] = 1, ["s"] = 1000, ["min"] = 60_000, ["h"] = 3_600_000, ["d"] = 86_400_000,
    };

    public static object Parse(string text, string? type, string? unit) => type switch
    {
        "bool" => text.ToLowerInvariant() is "on" or "1" or ['t' or 'y', ..],
        "integer" when unit is null && text is ['0', _, ..] && text.All(c => c is >= '0' and <= '7') => Convert.ToInt64(text, 8),
        "integer" or "real" when Amount(text, unit) is { } amount => unit switch
        {
            null when type == "real" => amount,
            null or [.., 'B'] => (long)amount,
            _ => (object)TimeSpan.FromMilliseconds(amount),
        },
        _ => text,
    };

    /// <summary>How many of a setting's units the text is; null if it is no quantity.</summary>
    public static double? CountUnits(string text, string unit) => Amount(text, unit) / Amount(unit, null);

    /// <summary>-1 disables many settings, and is not scaled.</summary>
    private static double? Amount(string text, string? defaultUnit)
    {
        var digits = text.AsSpan().LastIndexOfAnyInRange('0', '9') + 1;
        if (!double.TryParse(digits == 0 ? "1" : text[..digits], NumberStyles.Float, CultureInfo.InvariantCulture, out var number))
        {
            return null;
        }

        if (BytesOrMilliseconds.TryGetValue(text[digits..].Trim(), out var factor))
        {
            return number * factor;
        }

        if (digits == 0 || digits < text.Length)
        {
            return null;
        }

        return number < 0 || defaultUnit is null ? number : number * Amount(defaultUnit, null);
    }
}
