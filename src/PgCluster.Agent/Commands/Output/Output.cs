using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace PgCluster.Agent.Commands;

/// <summary>Prints results as a table or as JSON. Progress goes to standard error.</summary>
internal static class Output
{
    // The line width for files and pipes.
    private const int WideLine = 240;

    public static void Json<T>(T value, JsonTypeInfo<T> type) => Console.Out.WriteLine(JsonSerializer.Serialize(value, type));

    public static PgClusterException NotWritten(string path, Exception cause) =>
        new(Reason.InvalidArgument, $"could not write {path}: {cause.Message}", cause)
        {
            Target = path,
            Remedy = "check the permissions and the free space, or choose another path",
        };

    public static void Table(IReadOnlyList<string> columns, IEnumerable<IReadOnlyList<string>> rows)
    {
        var width = !Console.IsOutputRedirected && Console.WindowWidth is > 0 and var window ? window : WideLine;
        foreach (var line in TextTable.Lines(columns, rows, width))
        {
            Console.Out.WriteLine(line);
        }
    }

    /// <summary>Prints a list as a table, or as JSON with --json.</summary>
    public static void Rows<T>(
        ParseResult parsed, IReadOnlyList<T> items, JsonTypeInfo<IReadOnlyList<T>> type, IReadOnlyList<string> columns,
        Func<T, string[]> cells)
    {
        if (parsed.GetValue(ConfigurationOptions.Json))
        {
            Json(items, type);
        }
        else
        {
            Table(columns, items.Select(cells));
        }
    }
}
