using System.Globalization;

namespace PgCluster.Engine.Rules;

/// <summary>A setting of which a standby has less than its primary.</summary>
/// <param name="Has">The standby's value.</param>
/// <param name="Needs">The primary's.</param>
internal readonly record struct StandbyShortage(string Setting, long Has, long Needs)
{
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Setting} = {Has}, and its primary has {Needs}");
}

/// <summary>
/// A standby has max_connections, max_worker_processes, max_wal_senders, max_prepared_transactions and max_locks_per_transaction at least
/// as large as its primary: else it stops replaying, and does not start again. Whoever compares them asks here.
/// </summary>
internal static class StandbyLimits
{
    /// <summary>Of which settings the standby has too little; what is not known of either is left out.</summary>
    /// <param name="standby">Values of the standby.</param>
    /// <param name="primary">Values of the primary, as it has them or as pg_control keeps them.</param>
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
