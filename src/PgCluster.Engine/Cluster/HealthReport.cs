using System.Text.Json;

namespace PgCluster.Engine.Cluster;

/// <summary>What one observer writes of all nodes, in one key, so that its word is never half old and half new.</summary>
/// <param name="Observer">The observer's name: the node's when it is an agent.</param>
/// <param name="WrittenAt">When, by the observer's wall clock; for people, no verdict of an agent rests on it.</param>
/// <param name="Votes">One for each node it has looked at.</param>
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
/// <param name="AttemptAgeMs">Milliseconds since it last looked.</param>
/// <param name="SuccessAgeMs">Milliseconds since it last saw the node well; null when it never did.</param>
/// <param name="LocallyHealthy">Its own view: see <see cref="Engine.Health.NodeHealthTracker"/>.</param>
/// <param name="Agent">True when the node's agent answered the last look.</param>
/// <param name="Postgres">True when the node's PostgreSQL answered the last look.</param>
/// <param name="LatencyMs">Milliseconds the last look took.</param>
/// <param name="Detail">What the last look found, in words.</param>
internal sealed record HealthVote(
    string Node, double AttemptAgeMs, double? SuccessAgeMs, bool LocallyHealthy, bool Agent, bool Postgres, double LatencyMs,
    string Detail);
