using System.Globalization;

namespace PgCluster.Engine.Cluster;

/// <summary>The server and database that a pooler must point to.</summary>
/// <param name="Database">The server's database for the template; null for the configured one.</param>
/// <param name="InsteadOf">A database on that server that the pooler must no longer point to; null for none.</param>
internal sealed record PoolerTarget(PrimaryAddress Address, string? Database = null, string? InsteadOf = null)
{
    /// <summary>The standby that the read-only entries point to; null for <see cref="Address"/>.</summary>
    public PrimaryAddress? Reader { get; init; }

    /// <summary>host:port, followed by the database if it is not the configured one.</summary>
    public override string ToString() => Address.ToHostAndPort() + (Database is null ? "" : "/" + Database);

    /// <summary>The pooler's databases that do not point to this target, joined by commas; empty when all do.</summary>
    public string DescribeMismatches(IReadOnlyList<PoolerDatabase> databases) => string.Join(
        ", ",
        databases
            .Where(database => !database.IsConsole
                && (database.Port != Address.Port
                    || !string.Equals(database.Host, Address.Host, StringComparison.OrdinalIgnoreCase)
                    || database.Database == InsteadOf))
            .Select(database =>
                string.Create(CultureInfo.InvariantCulture, $"{database.Name} at {database.Host}:{database.Port}/{database.Database}")));
}

/// <summary>The poolers' target according to etcd.</summary>
/// <param name="Revision">The etcd revision at which it was read.</param>
/// <param name="Target">The target; null when it is unknown. The pooler then keeps its current target.</param>
/// <param name="Announced">The pending redirect; null when there is none.</param>
/// <param name="Problem">The reason why there is no target; null when there is one.</param>
internal sealed record WantedTarget(long Revision, PoolerTarget? Target, Redirect? Announced = null, string? Problem = null)
{
    /// <summary>True if a database move has pointed the poolers to another cluster's server, whose data our standbys lack.</summary>
    public bool IsOutsideCluster { get; init; }

    /// <summary>
    /// The active redirect, otherwise the primary. An unreadable redirect is not treated as absent, because clients would return to a
    /// database that they were moved from.
    /// </summary>
    public static WantedTarget Decide(KeyedValue primary, KeyedValue redirect)
    {
        var revision = Math.Max(primary.Revision, redirect.Revision);
        var record = Redirect.FromJson(redirect.Value);
        if (redirect.Value is not null && record is null)
        {
            return new WantedTarget(revision, Target: null, Announced: null, Problem: string.Create(
                CultureInfo.InvariantCulture, $"the redirect in etcd cannot be parsed (revision {redirect.Revision})"));
        }

        var announced = record is { State: RedirectState.Pending } ? record : null;
        var inForce = record?.InForce;
        if (inForce is { InCluster: false })
        {
            return new WantedTarget(revision, inForce.Target, announced) { IsOutsideCluster = true };
        }

        if (!PrimaryAddress.TryParse(primary.Value, out var address))
        {
            var found = primary.Value is null ? "absent" : $"'{primary.Value}'";
            return new WantedTarget(revision, Target: null, announced, Problem: string.Create(
                CultureInfo.InvariantCulture, $"etcd has no valid primary address at revision {primary.Revision}: the key is {found}"));
        }

        // A redirect within this cluster changes only the database. The server is the current primary.
        var target = inForce is null ? new PoolerTarget(address) : inForce.Target with { Address = address };
        return new WantedTarget(revision, target, announced);
    }
}
