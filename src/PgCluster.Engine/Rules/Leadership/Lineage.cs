using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>Compares WAL by ancestry. A higher timeline number does not prove that a server has the WAL of a lower one.</summary>
internal static class Lineage
{
    /// <summary>
    /// True when the server is on a later timeline than the last leader, but lacks WAL that the leader had flushed. A standby that was
    /// promoted manually is in that state. False when the server does not report enough of its history.
    /// </summary>
    /// <param name="last">The last leader's record. One that is known to be outdated proves nothing.</param>
    public static bool HasForked(PostgresStatus server, LastLeader? last) =>
        last is { Flushed: { } flushed } && server.Timeline > last.Timeline
        && server.Ancestors?.LastOrDefault(ended => ended.Timeline <= last.Timeline) is { } fork
        && (fork.Timeline < last.Timeline || fork.Lsn < flushed);
}
