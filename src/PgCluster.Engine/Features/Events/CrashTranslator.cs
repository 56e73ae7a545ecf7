namespace PgCluster.Engine.Features.Events;

/// <summary>Finds crashes in the nodes' reports. A standby is restarted too quickly to become unhealthy, and leaves no history.</summary>
internal sealed class CrashTranslator(string cluster)
{
    private readonly Dictionary<string, PostgresStatus> _last = new(StringComparer.Ordinal);

    /// <summary>True when a running server has ended without a shutdown, or is in crash recovery under the same postmaster.</summary>
    public static bool HasCrashed(PostgresStatus? before, PostgresStatus now) =>
        before is { State: NodeState.Running or NodeState.NotStreaming }
        && (now.State == NodeState.Crashed
            || (now is { State: NodeState.Starting, ShuttingDown: false, Deposed: false } && now.PostmasterPid == before.PostmasterPid));

    /// <summary>The crash that this write reports; null when it reports none.</summary>
    public ClusterEvent? Take(StoreEntry entry, DateTimeOffset now)
    {
        if (!entry.Key.StartsWith(StoreKeys.Nodes, StringComparison.Ordinal) || NodeReport.FromJson(entry.Value) is not { } report)
        {
            return null;
        }

        var before = _last.GetValueOrDefault(entry.Key);
        _last[entry.Key] = report.Postgres;
        return !HasCrashed(before, report.Postgres) ? null : new ClusterEvent
        {
            Cluster = cluster,
            Kind = ClusterEventKind.HealthChanged,
            Condition = ClusterCondition.ServerCrashed,
            Node = report.Name,
            Evidence = report.Postgres.Evidence,
            Revision = entry.ModRevision,
            ObservedAt = now,
        };
    }
}
