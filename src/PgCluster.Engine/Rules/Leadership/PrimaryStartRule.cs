using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// Whether a data directory may serve as the primary without an election. A snapshot or a lost write cache can take a disk back in
/// time, and a restore can take etcd back, so the WAL is compared with both the record and the other nodes.
/// </summary>
internal static class PrimaryStartRule
{
    /// <summary>Why the server must not run as the primary; null when nothing shows that it lacks WAL.</summary>
    /// <param name="server">The local server. When it is down, its position is that of its latest checkpoint.</param>
    /// <param name="last">The record of the last leader; null when there is none.</param>
    /// <param name="others">The reports of the other nodes, as far as there are any.</param>
    /// <param name="walReaches">Whether the server's WAL on disk reaches a position.</param>
    public static string? Objection(
        string self, PostgresStatus server, LastLeader? last, IEnumerable<NodeReport> others, Func<Lsn, bool> walReaches)
    {
        if (Recorded(self, last) is { } recorded && Lacks(recorded))
        {
            return $"its WAL does not reach {recorded}, which it had flushed before: the data directory has gone back in time";
        }

        // WAL of a leader that was replaced has been given up, even where its timeline has the same number.
        var ahead = others.FirstOrDefault(other => other.Name != self && other.Postgres.SystemIdentifier == server.SystemIdentifier
            && other.Postgres is { Restoring: false, Lsn: not null } && other.Postgres.Timeline > (last?.ReplacedTimeline ?? 0)
            && Lacks(WalPosition.Of(other.Postgres)));
        return ahead is null ? null : $"its WAL does not reach {WalPosition.Of(ahead.Postgres)}, which {ahead.Name} has";

        bool Lacks(WalPosition position) =>
            position.IsAheadOf(WalPosition.Of(server)) && (position.Timeline > server.Timeline || !walReaches(position.Lsn));
    }

    /// <summary>After etcd has gone back, any node may have led since. Returns the objection when one has not told its position.</summary>
    public static string? Unheard(string self, ClusterConfig config, IReadOnlyList<NodeReport> answers)
    {
        var heard = answers.Where(a => a.Postgres.Role != NodeRole.Standby || CommitQuorum.IsStandby(a.Postgres)).Select(a => a.Name);
        var unheard = string.Join(", ", config.Nodes.Select(n => n.Name).Except([self, .. heard]));
        return unheard.Length == 0 ? null : $"etcd has gone back in time, and {unheard} may have newer WAL";
    }

    /// <summary>True when a primary that runs is behind what it had flushed before. A restore that ends on a new timeline is not.</summary>
    public static bool HasGoneBack(string self, PostgresStatus running, LastLeader? last) =>
        Recorded(self, last)?.IsAheadOf(WalPosition.Of(running)) == true;

    private static WalPosition? Recorded(string self, LastLeader? last) =>
        last is { Flushed: { } flushed } && last.Node == self ? new(last.Timeline, flushed) : null;
}
