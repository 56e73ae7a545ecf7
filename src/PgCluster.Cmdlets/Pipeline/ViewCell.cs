using System.Collections;
using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>How the views show the value of a property.</summary>
public static class ViewCell
{
    /// <summary>Times are local, lists are joined by commas, and control characters are escaped.</summary>
    /// <param name="value">The value, which may be deserialized.</param>
    /// <param name="format">The format of a number or a time; empty for the default.</param>
    public static string Of(object? value, string format) => ObjectOrigins.Unwrap(value) switch
    {
        string text => VisibleText.Of(text),
        DateTime time => time.ToLocalTime().ToString(format.Length > 0 ? format : "yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture),
        DateTimeOffset time => Of(time.UtcDateTime, format),
        PSCustomObject when DeserializedAttribute.TimeOf(value) is { } time => Of(time, format),
        IFormattable number => number.ToString(format, CultureInfo.InvariantCulture),
        IEnumerable items => string.Join(", ", items.Cast<object?>().Select(item => Of(item, format))),
        _ => VisibleText.Of(value?.ToString() ?? ""),
    };
}
