using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>Decides whether a former primary that cannot reach etcd still has the cluster's latest data, and may serve reads.</summary>
internal static class ReadOnlyRule
{
    /// <summary>True if this server and standbys with no later timeline are a majority, and no node is known to be further.</summary>
    /// <param name="others">The servers of the other nodes; null for a node whose agent does not respond.</param>
    public static bool IsCurrent(PostgresStatus own, IReadOnlyList<PostgresStatus?> others) =>
        own.Timeline > 0
        && !others.Any(other => other?.Timeline > own.Timeline || other is { Role: NodeRole.Primary, Deposed: false, PostmasterPid: > 0 })
        && (others.Count(CommitQuorum.IsStandby) + 1) * 2 > others.Count + 1;
}
