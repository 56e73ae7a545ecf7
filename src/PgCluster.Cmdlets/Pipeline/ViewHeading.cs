using System.Runtime.CompilerServices;

namespace PgCluster.Cmdlets;

/// <summary>The text that a view shows once above the rows of a result. It is not a property, so that it is not exported.</summary>
public static class ViewHeading
{
    private static readonly ConditionalWeakTable<object, string> Headings = [];

    /// <summary>The heading of a row; null if it has none.</summary>
    /// <param name="row">An object that a cmdlet returned.</param>
    public static string? Of(object row) => Headings.TryGetValue(ObjectOrigins.Unwrap(row)!, out var text) ? VisibleText.Of(text) : null;

    internal static void Set(IEnumerable<object> rows, string text)
    {
        foreach (var row in rows)
        {
            Headings.AddOrUpdate(row, text);
        }
    }
}
