using System.Runtime.CompilerServices;

namespace PgCluster.Engine.State;

/// <summary>A key's value at a revision.</summary>
/// <param name="Value">Its value; null when the key is absent. An empty value is a value.</param>
/// <param name="Revision">The revision that made it so, or, of an absent key, at which it was not there.</param>
/// <param name="Generation">See <see cref="State.IClusterStore.Generation"/>.</param>
internal sealed record KeyedValue(string Key, string? Value, long Revision, int Generation = 0);

/// <summary>Filters over a sequence of keyed values; each remembers what it let through, key by key.</summary>
internal static class KeyedValueOperators
{
    /// <summary>
    /// Drops what is not newer than the last one of its key: a poll that was overtaken by the watch, or the other way round.
    /// </summary>
    public static async IAsyncEnumerable<KeyedValue> WithRisingRevisions(
        this IAsyncEnumerable<KeyedValue> source, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        Dictionary<string, (int Generation, long Revision)> last = new(StringComparer.Ordinal);
        await foreach (var item in source.WithCancellation(cancellationToken))
        {
            if (!last.TryGetValue(item.Key, out var seen) || (item.Generation, item.Revision).CompareTo(seen) > 0)
            {
                last[item.Key] = (item.Generation, item.Revision);
                yield return item;
            }
        }
    }

    /// <summary>
    /// What the two keys say together, from when both are known: a proxy that knew only the primary would lead clients back to a database
    /// they left. Under a redirect in force a new primary changes nothing, and nothing is passed on.
    /// </summary>
    /// <param name="source">The values of the primary's key and of the redirect.</param>
    /// <param name="primaryKey">The primary's key.</param>
    public static async IAsyncEnumerable<WantedTarget> AsWantedTargets(
        this IAsyncEnumerable<KeyedValue> source, string primaryKey, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        KeyedValue? primary = null;
        KeyedValue? redirect = null;
        WantedTarget? last = null;
        await foreach (var item in source.WithCancellation(cancellationToken))
        {
            (primary, redirect) = item.Key == primaryKey ? (item, redirect) : (primary, item);
            if (primary is null || redirect is null)
            {
                continue;
            }

            var wanted = WantedTarget.Decide(primary, redirect);
            if (item.Key == primaryKey && wanted.Target?.Database is not null && last?.Target == wanted.Target)
            {
                continue;
            }

            yield return last = wanted;
        }
    }

    /// <summary>Of several absences in a row, passes the first: each poll sees the same one at a later revision.</summary>
    internal static async IAsyncEnumerable<KeyedValue> WithOneAbsence(
        this IAsyncEnumerable<KeyedValue> source, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        HashSet<string> absent = new(StringComparer.Ordinal);
        await foreach (var item in source.WithCancellation(cancellationToken))
        {
            if (item.Value is not null)
            {
                absent.Remove(item.Key);
                yield return item;
            }
            else if (absent.Add(item.Key))
            {
                yield return item;
            }
        }
    }
}
