using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>When a leader whose agent runs is unfit to lead. It steps aside only if a standby can be elected in its place.</summary>
internal static class StepAsideRule
{
    /// <summary>
    /// True when the observers agree that a running primary is unhealthy. Their verdict covers health.failover_timeout, so it says
    /// nothing of a server that has served for less than that.
    /// </summary>
    /// <param name="healthy">The observers' verdict on the leader; null when there is none.</param>
    /// <param name="servingFor">How long the server has run as the leader without a break.</param>
    public static bool IsUnreachable(bool? healthy, TimeSpan servingFor, HealthConfig config) =>
        healthy == false && servingFor > config.FailoverTimeout;

    /// <summary>How long a leader's server may stay in this state; null where the state has no deadline, for the reason given.</summary>
    public static TimeSpan? Deadline(PostgresStatus server, ClusterConfig config) => server switch
    {
        // An operator is at work.
        { Restoring: true } => null,

        // It answers, and may be serving every client but the agent.
        { RefusesAgent: true } => null,

        // An elected standby that is not promoted counts as starting.
        { State: NodeState.Starting } or { Role: NodeRole.Standby } => config.Failover.RestartTimeout,
        { State: NodeState.Unknown } => config.Health.FailoverTimeout,

        // It serves, or NodeRule acts at once.
        _ => null,
    };
}
