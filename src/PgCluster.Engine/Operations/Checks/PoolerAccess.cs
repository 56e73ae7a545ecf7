using System.Net;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Whether every standby would let the poolers in as the primary does. pg_hba.conf is not replicated, and PgBouncer 1.22 and later drops
/// everybody who waits for a pool whose first login is refused. What only the server can judge (samenet, groups of roles, patterns) is no
/// reason for a warning.
/// </summary>
internal static class PoolerAccess
{
    private const string Name = "PoolerAccess";

    /// <summary>The hosts whose addresses the check wants to know.</summary>
    public static IEnumerable<string> Hosts(ClusterConfig config, IEnumerable<PoolerInfo> poolers, IEnumerable<HbaLine> lines) =>
        poolers.Select(p => HostOf(p, config)).Concat(lines.Select(l => l.HostName).OfType<string>()).Distinct(StringComparer.Ordinal);

    /// <summary>Nothing where the lines of the primary, or of all standbys, are not known.</summary>
    public static IEnumerable<PreflightCheck> Check(CheckupFacts facts)
    {
        var servers = facts.View.Nodes.Select(n => (n.Name, n.Postgres?.Role, Lines: facts.Settings.GetValueOrDefault(n.Name)?.Access))
            .Where(s => s.Lines is not null).ToLookup(s => s.Role);
        if (servers[NodeRole.Primary].ToArray() is not [var primary] || !servers[NodeRole.Standby].Any())
        {
            return [];
        }

        PreflightCheck[] refusals =
        [
            .. from standby in servers[NodeRole.Standby]
               from poolers in facts.View.Poolers.GroupBy(p => HostOf(p.Pooler, facts.Config), p => p.Pooler.Name, StringComparer.Ordinal)
               let login = Logins(primary.Lines!.Concat(standby.Lines!), facts.Addresses.GetValueOrDefault(poolers.Key, []))
                   .FirstOrDefault(
                       l => Admits(primary.Lines!, l, facts, inDoubt: false) && !Admits(standby.Lines!, l, facts, inDoubt: true))
               where login is not null
               select new PreflightCheck(Name, CheckStatus.Warning,
                   $"pg_hba.conf on {primary.Name} accepts pooler {string.Join(", ", poolers)} from {login.From} (database "
                       + $"{login.Database}, user {login.User}), but pg_hba.conf on {standby.Name} does not: "
                       + $"clients would be disconnected after a failover to {standby.Name}",
                   $"add the line to pg_hba.conf on {standby.Name} and reload; the file is not replicated"),
        ];
        return refusals.Length > 0
            ? refusals
            : [
                new(
                    Name, CheckStatus.Passed,
                    $"pg_hba.conf on {string.Join(", ", servers[NodeRole.Standby].Select(s => s.Name))} accepts the same pooler logins "
                        + $"as on {primary.Name}")
            ];
    }

    // A pooler beside a node may listen on loopback alone.
    private static string HostOf(PoolerInfo pooler, ClusterConfig config) =>
        config.Nodes.FirstOrDefault(n => n.Name == pooler.Node)?.Host ?? pooler.Host;

    private static IEnumerable<Login> Logins(IEnumerable<HbaLine> lines, IEnumerable<IPAddress> addresses) =>
        from line in lines
        from database in line.Databases
        where database != "replication"
        from user in line.Users
        from address in addresses
        select new Login(address, database, user);

    /// <summary>
    /// The first line that fits decides, with TLS or without. <paramref name="inDoubt"/> is the answer where only the server knows whether
    /// a line fits.
    /// </summary>
    private static bool Admits(IReadOnlyList<HbaLine> lines, Login login, CheckupFacts facts, bool inDoubt) =>
        Array.Exists(["hostssl", "hostnossl"], type => lines.FirstOrDefault(line =>
            (line.Type == type || line.Type is "host" or "hostnogssenc")
            && ((Covers(line, login.From, facts) & Names(line.Databases, login.Database) & Names(line.Users, login.User))
                ?? (inDoubt != line.Rejects))) is { Rejects: false });

    private static bool? Covers(HbaLine line, IPAddress address, CheckupFacts facts) => line switch
    {
        { Address: "all" } => true,
        { Network: { } network } => network.Contains(address),
        _ => facts.Addresses.GetValueOrDefault(line.Address) is { Count: > 0 } named ? named.Contains(address) : null,
    };

    private static bool? Names(IReadOnlyList<string> names, string name) =>
        names.Contains("all") || names.Contains(name) ? true
        : names.Any(n => n is ['+' or '/', ..] or "sameuser" or "samerole" or "samegroup") ? null
        : false;

    private sealed record Login(IPAddress From, string Database, string User);
}
