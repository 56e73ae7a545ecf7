using System.Collections;
using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Reads options from a hashtable of path = value.</summary>
internal static class OptionTable
{
    /// <summary>Converts the values to culture-independent text, and joins arrays with commas.</summary>
    public static Dictionary<string, string> Read(IDictionary? options)
    {
        var read = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (DictionaryEntry entry in options ?? new Hashtable())
        {
            read[Text(entry.Key)] = Text(
                entry.Value ?? throw new PgClusterException(Reason.InvalidArgument, $"the value of {entry.Key} is $null")
                {
                    Remedy = "specify a value, or '' for an empty one",
                });
        }

        return read;
    }

    public static string Text(object? value) => (value is PSObject wrapped ? wrapped.BaseObject : value) switch
    {
        null => "",
        string text => text,
        bool flag => flag ? "true" : "false",
        TimeSpan time => string.Create(CultureInfo.InvariantCulture, $"{time.TotalMilliseconds:0}ms"),
        IEnumerable many => string.Join(',', many.Cast<object?>().Select(Text)),
        IFormattable number => number.ToString(null, CultureInfo.InvariantCulture),
        var other => other.ToString() ?? "",
    };
}
