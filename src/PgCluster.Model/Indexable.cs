using System.Diagnostics.CodeAnalysis;

namespace PgCluster;

/// <summary>
/// Lists that PowerShell can index, as in <c>$report.Steps[0]</c>. PowerShell finds the indexer of an array or a <see cref="List{T}"/>, but
/// not that of the type that the compiler generates for <c>[.. x]</c>. For that type, [0] returns the whole list.
/// </summary>
internal static class Indexable
{
    /// <summary>Converts the list to an array, unless it is already an array or a <see cref="List{T}"/>.</summary>
    [return: NotNullIfNotNull(nameof(list))]
    public static IReadOnlyList<T>? Of<T>(IReadOnlyList<T>? list) => list is null or T[] or List<T> ? list : list.ToArray();
}
