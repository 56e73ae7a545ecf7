using System.Collections.ObjectModel;

namespace PgCluster;

/// <summary>A dictionary in a record. Export-Csv writes its entries instead of its type.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
public sealed class ValueDictionary<T> : ReadOnlyDictionary<string, T>
{
    internal static readonly IReadOnlyDictionary<string, T> None = new ValueDictionary<T>([]);

    private ValueDictionary(Dictionary<string, T> entries)
        : base(entries)
    {
    }

    /// <summary>The entries as KEY=VALUE, joined by commas.</summary>
    public override string ToString() => string.Join(", ", this.Select(entry => $"{entry.Key}={entry.Value}"));

    internal static IReadOnlyDictionary<string, T> Of(IReadOnlyDictionary<string, T>? entries) =>
        entries is null or { Count: 0 } ? None : entries as ValueDictionary<T> ?? new(entries.ToDictionary());
}
