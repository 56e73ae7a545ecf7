using System.Globalization;

namespace PgCluster.Engine.State;

/// <summary>Where a pooler is to lead.</summary>
/// <param name="Database">The server's database for the template; null for the configured one.</param>
/// <param name="InsteadOf">A database of the server that it must not lead to any more; null for none.</param>
internal sealed record PoolerTarget(PrimaryAddress Address, string? Database = null, string? InsteadOf = null)
{
    /// <summary>host:port, with the database where it is not the configured one.</summary>
    public override string ToString() => Address.ToHostAndPort() + (Database is null ? "" : "/" + Database);

    /// <summary>What a pooler says that does not lead there, joined by commas; empty when it leads there.</summary>
    public string StraysAmong(IReadOnlyList<PoolerDatabase> databases) => string.Join(
        ", ",
        databases
            .Where(database => !database.IsConsole
                && (database.Port != Address.Port
                    || !string.Equals(database.Host, Address.Host, StringComparison.OrdinalIgnoreCase)
                    || database.Database == InsteadOf))
            .Select(database =>
                string.Create(CultureInfo.InvariantCulture, $"{database.Name} at {database.Host}:{database.Port}/{database.Database}")));
}

/// <summary>What the store says about where poolers are to lead.</summary>
/// <param name="Revision">The store's revision as of which it says so.</param>
/// <param name="Target">Where to; null when it cannot be told, and then the pooler keeps what it leads to.</param>
/// <param name="Announced">The redirect that is announced and not in force; null when none is.</param>
/// <param name="Problem">Why there is no target; null when there is one.</param>
internal sealed record WantedTarget(long Revision, PoolerTarget? Target, Redirect? Announced = null, string? Problem = null)
{
    /// <summary>
    /// The active redirect, else the primary. A redirect that cannot be read is not taken for none: clients would go back to a database
    /// they left.
    /// </summary>
    public static WantedTarget Decide(KeyedValue primary, KeyedValue redirect)
    {
        var revision = Math.Max(primary.Revision, redirect.Revision);
        var read = Redirect.FromJson(redirect.Value);
        if (redirect.Value is not null && read is null)
        {
            return new WantedTarget(
                revision, null, null,
                string.Create(CultureInfo.InvariantCulture, $"revision {redirect.Revision} has a redirect that cannot be read"));
        }

        var announced = read is { State: RedirectState.Pending } ? read : null;
        if (read?.InForce is { InCluster: false } away)
        {
            return new WantedTarget(revision, away.Target, announced);
        }

        return PrimaryAddress.TryParse(primary.Value, out var address)
            ? new WantedTarget(
                revision, read?.InForce is { } moved ? moved.Target with { Address = address } : new PoolerTarget(address), announced)
            : new WantedTarget(revision, null, announced, string.Create(
                CultureInfo.InvariantCulture,
                $"revision {primary.Revision} publishes no primary: {(primary.Value is null ? "absent" : $"'{primary.Value}'")}"));
    }
}
