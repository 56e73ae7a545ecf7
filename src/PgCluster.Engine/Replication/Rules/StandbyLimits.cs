using System.Globalization;

namespace PgCluster.Engine.Replication;

/// <summary>A setting whose value is lower on a standby than on its primary.</summary>
/// <param name="Has">The standby's value.</param>
/// <param name="Needs">The primary's value.</param>
internal readonly record struct StandbyShortage(string Setting, long Has, long Needs)
{
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Setting} = {Has}, but the primary has {Needs}");
}

/// <summary>
/// Compares max_connections, max_worker_processes, max_wal_senders, max_prepared_transactions and max_locks_per_transaction. A standby with
/// a lower value than its primary stops replaying WAL and does not start again.
/// </summary>
internal static class StandbyLimits
{
    public static IReadOnlyList<string> Names { get; } =
        ["max_connections", "max_locks_per_transaction", "max_prepared_transactions", "max_wal_senders", "max_worker_processes"];

    /// <summary>The settings that are too low on the standby. A setting that is unknown on either side is omitted.</summary>
    /// <param name="standby">The standby's values.</param>
    /// <param name="primary">The primary's values, from the running server or from pg_control.</param>
    public static IReadOnlyList<StandbyShortage> Compare(
        IReadOnlyDictionary<string, long> standby, IReadOnlyDictionary<string, long> primary)
    {
        return
        [
            .. primary.OrderBy(limit => limit.Key, StringComparer.Ordinal)
                .Where(limit => standby.TryGetValue(limit.Key, out var has) && has < limit.Value)
                .Select(limit => new StandbyShortage(limit.Key, standby[limit.Key], limit.Value)),
        ];
    }
}
