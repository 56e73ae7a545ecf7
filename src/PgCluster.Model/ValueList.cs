using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;

namespace PgCluster;

/// <summary>A list in a record. PowerShell can index it, and Export-Csv writes its items instead of its type.</summary>
/// <typeparam name="T">The type of the items.</typeparam>
[SuppressMessage("Naming", "CA1710", Justification = "It is used as an IReadOnlyList.")]
public sealed class ValueList<T> : ReadOnlyCollection<T>
{
    internal ValueList(IList<T> items)
        : base(items)
    {
    }

    /// <summary>The number of items, for scripts that treat the list as an array.</summary>
    public int Length => Count;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is ValueList<T> other && this.SequenceEqual(other);

    /// <inheritdoc/>
    public override int GetHashCode() => Count;

    /// <summary>The items, joined by commas.</summary>
    public override string ToString() => string.Join(", ", this);
}

internal static class ValueList
{
    [return: NotNullIfNotNull(nameof(list))]
    public static IReadOnlyList<T>? Of<T>(IReadOnlyList<T>? list) => list is null or ValueList<T> ? list : new ValueList<T>(list.ToArray());

    public static IReadOnlyList<T> Empty<T>() => new ValueList<T>(Array.Empty<T>());
}
