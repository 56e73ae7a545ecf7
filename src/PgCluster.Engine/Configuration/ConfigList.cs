using System.Collections;
using System.Runtime.CompilerServices;

namespace PgCluster.Engine.Configuration;

/// <summary>An immutable list with value equality, for use in records.</summary>
[CollectionBuilder(typeof(ConfigList), nameof(ConfigList.Create))]
internal sealed class ConfigList<T> : IReadOnlyList<T>, IEquatable<ConfigList<T>>
{
    readonly T[] _items;

    internal ConfigList(ReadOnlySpan<T> items) => _items = items.ToArray();

    public int Count => _items.Length;

    public T this[int index] => _items[index];

    public bool Equals(ConfigList<T>? other) => other is not null && _items.AsSpan().SequenceEqual(other._items);

    public override bool Equals(object? obj) => Equals(obj as ConfigList<T>);

    public override int GetHashCode()
    {
        var hash = default(HashCode);
        foreach (var item in _items)
        {
            hash.Add(item);
        }

        return hash.ToHashCode();
    }

    public override string ToString() => $"[{string.Join(", ", _items)}]";

    public IEnumerator<T> GetEnumerator() => ((IEnumerable<T>)_items).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}

/// <summary>The builder for collection expressions.</summary>
internal static class ConfigList
{
    public static ConfigList<T> Create<T>(ReadOnlySpan<T> items) => new(items);
}
