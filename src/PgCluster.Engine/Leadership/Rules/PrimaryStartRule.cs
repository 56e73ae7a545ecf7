using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// Decides whether a data directory may start as the primary without an election. A snapshot restore or a lost write cache can revert a
/// disk, and a restore can revert etcd. The WAL is therefore compared with both the record in etcd and the other nodes.
/// </summary>
internal static class PrimaryStartRule
{
    /// <summary>The reason why the server must not run as the primary; null when nothing shows that it lacks WAL.</summary>
    /// <param name="server">The local server. When it is down, its position is that of its latest checkpoint.</param>
    /// <param name="last">The record of the last leader; null when there is none.</param>
    /// <param name="others">The available reports of the other nodes.</param>
    /// <param name="walReaches">Whether the server's WAL on disk reaches a position.</param>
    public static string? Objection(
        string self, PostgresStatus server, LastLeader? last, IEnumerable<NodeReport> others, Func<Lsn, bool> walReaches)
    {
        if (Recorded(self, last) is { } recorded && Lacks(recorded))
        {
            return $"its WAL ends before {recorded}, which it had already flushed (the data directory was reverted to an older state)";
        }

        // This node was elected, but has not served yet, so it has recorded no flushed position. Its disk may meanwhile have reverted to an
        // earlier time at which it was a primary. The position at its election shows that.
        if (last is { Flushed: null, Lsn: { } elected } && last.Node == self && server.Timeline < last.Timeline
            && Lacks(new(server.Timeline, elected)))
        {
            return $"its WAL ends before {elected}, which it had when it was chosen (the data directory was reverted to an older state)";
        }

        // The WAL on the timelines of replaced leaders was abandoned, even if this server's timeline has the same number.
        var replacedTimeline = last?.ReplacedTimeline ?? 0;
        var ahead = others.Where(other => other.Name != self && other.Postgres.SystemIdentifier == server.SystemIdentifier)
            .Where(other => other.Postgres is { Restoring: false, Lsn: not null } && other.Postgres.Timeline > replacedTimeline)
            .FirstOrDefault(other => Lacks(WalPosition.Of(other.Postgres)));
        return ahead is null ? null : $"{ahead.Name} has newer WAL, up to {WalPosition.Of(ahead.Postgres)}";

        // A stopped server reports only its checkpoint, so on the same timeline the WAL on disk decides.
        bool Lacks(WalPosition position) =>
            position.IsAheadOf(WalPosition.Of(server)) && (position.Timeline > server.Timeline || !walReaches(position.Lsn));
    }

    /// <summary>
    /// Objects to the completion of a promotion if another node is already on its timeline. The standby was then promoted before, and its
    /// disk has reverted before it could record a position in etcd.
    /// </summary>
    /// <param name="last">The record that the standby wrote when it was chosen.</param>
    public static string? EarlierPromotion(PostgresStatus standby, LastLeader last, IEnumerable<NodeReport> reports)
    {
        var follower = reports.Where(report => report.Name != last.Node && report.Postgres.SystemIdentifier == standby.SystemIdentifier)
            .FirstOrDefault(report => report.Postgres.Timeline == last.Timeline);
        return follower is null ? null : $"{follower.Name} is on its new timeline (the data directory was reverted to an older state)";
    }

    /// <summary>
    /// Objects to an unfinished promotion while enough of its synchronous standbys are silent to have confirmed a commit. The former
    /// primary does not count, because its loss is the usual reason for the promotion.
    /// </summary>
    /// <param name="policy">The policy that the standby recorded when it was chosen.</param>
    public static string? SilentFollowers(
        SynchronousPolicyRecord? policy, IReadOnlyCollection<string> nodes, IEnumerable<NodeReport> answers)
    {
        if (policy is not { Count: > 0 })
        {
            return null;
        }

        var formerPrimary = policy.InForce.Select(earlier => earlier.Primary).FirstOrDefault(name => name != policy.Primary);
        var reported = answers.Where(answer => CommitQuorum.IsStandby(answer.Postgres)).Select(answer => answer.Name);
        var silent = policy.Members(nodes).Intersect(nodes).Except(reported).Where(name => name != formerPrimary).ToList();
        return silent.Count < policy.Count ? null : $"{string.Join(", ", silent)} may be on its new timeline, and did not respond";
    }

    /// <summary>The reports that can show newer WAL. Where histories have forked, the recorded leader's history counts.</summary>
    public static IEnumerable<NodeReport> WithoutForks(IReadOnlyList<NodeReport> reports, LastLeader? last, bool recordsAreOutdated)
    {
        var lineage = new Lineage(last, recordsAreOutdated || reports.Any(r => r.RecordsAreOutdated == true));
        return reports.Where(r => r.Name == last?.Node || !lineage.HasForked(r.Name, r.Postgres));
    }

    /// <summary>
    /// After etcd was reverted, any node may have been the leader since. Objects when a node has not reported its position.
    /// </summary>
    public static string? Unheard(string self, ClusterConfig config, IReadOnlyList<NodeReport> answers)
    {
        var reported = answers.Where(a => a.Postgres.Role != NodeRole.Standby || CommitQuorum.IsStandby(a.Postgres)).Select(a => a.Name);
        var missing = string.Join(", ", config.Nodes.Select(n => n.Name).Except([self, .. reported]));
        return missing.Length == 0 ? null : $"etcd was reverted to an older state, and {missing} may have newer WAL";
    }

    /// <summary>True when a running primary has less WAL than it had flushed. A restore onto a new timeline does not count.</summary>
    public static bool HasGoneBack(string self, PostgresStatus running, LastLeader? last) =>
        Recorded(self, last)?.IsAheadOf(WalPosition.Of(running)) == true;

    /// <summary>The position that this node had flushed as the last leader; null if it was not that leader, or has not served.</summary>
    private static WalPosition? Recorded(string self, LastLeader? last) =>
        last is { Flushed: { } flushed } && last.Node == self ? new(last.Timeline, flushed) : null;
}
