namespace PgCluster.Engine.Cluster;

/// <summary>One observer's votes on all nodes. They share one key, so that they are updated atomically.</summary>
/// <param name="Observer">The observer's name, which is the node name for an agent.</param>
/// <param name="WrittenAt">The observer's wall-clock time. It is for display, and no agent's verdict depends on it.</param>
/// <param name="Votes">One for each probed node.</param>
internal sealed record HealthReport(string Observer, DateTimeOffset WrittenAt, IReadOnlyList<HealthVote> Votes) : IJsonRecord
{
    /// <summary>Parses the output of ToJson; null for any other text.</summary>
    public static HealthReport? FromJson(string json) =>
        EngineJson.Read(json, EngineJson.Default.HealthReport) is { Observer.Length: > 0, Votes: not null } read ? read : null;
}

/// <summary>
/// What one observer saw of one node. Times are ages by the observer's own monotonic clock at the moment of writing, so that the clocks of
/// two machines are never compared.
/// </summary>
/// <param name="AttemptAgeMs">Milliseconds since the last probe.</param>
/// <param name="SuccessAgeMs">Milliseconds since the last successful probe; null if there was none.</param>
/// <param name="LocallyHealthy">Its own view: see <see cref="Engine.Health.NodeHealthTracker"/>.</param>
/// <param name="Agent">True when the node's agent answered the last probe.</param>
/// <param name="Postgres">True when the node's PostgreSQL answered the last probe.</param>
/// <param name="LatencyMs">The duration of the last probe.</param>
/// <param name="Detail">The result of the last probe, as text.</param>
internal sealed record HealthVote(
    string Node, double AttemptAgeMs, double? SuccessAgeMs, bool LocallyHealthy, bool Agent, bool Postgres, double LatencyMs,
    string Detail);
