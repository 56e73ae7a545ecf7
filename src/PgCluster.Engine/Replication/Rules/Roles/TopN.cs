namespace PgCluster.Engine.Replication;

/// <summary>Selects the first few items in one pass. Sorting all members at every step would dominate the planning time.</summary>
internal static class TopN
{
    /// <param name="key">The sort key, computed once per item.</param>
    /// <param name="most">The maximum number of items to return.</param>
    public static IReadOnlyList<T> Of<T, TKey>(IEnumerable<T> items, Func<T, TKey> key, Comparison<TKey> compare, int most)
    {
        if (most == int.MaxValue)
        {
            return [.. items.OrderBy(key, Comparer<TKey>.Create(compare))];
        }

        var first = new List<(T Item, TKey Key)>(most + 1);
        foreach (var item in items)
        {
            var own = key(item);
            var place = first.Count;
            while (place > 0 && compare(own, first[place - 1].Key) < 0)
            {
                place--;
            }

            if (place < most)
            {
                first.Insert(place, (item, own));
                if (first.Count > most)
                {
                    first.RemoveAt(most);
                }
            }
        }

        return [.. first.Select(f => f.Item)];
    }
}
