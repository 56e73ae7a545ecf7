using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Leadership;

/// <summary>Whether a leader that lives makes way for another node.</summary>
internal static class StepAsideRule
{
    /// <summary>
    /// True when the observers agree that it is not well and another node that may lead is. Not before it has led for health.failover_timeout: for as long a node counts as healthy that was seen, so the
    /// leader before may be one, and two leaders must not send each other away.
    /// </summary>
    /// <param name="well">The observers' verdict on the leader; null when there is none.</param>
    /// <param name="anotherIsWell">True when another node may lead and is well by their verdict.</param>
    /// <param name="ledFor">For how long it has led.</param>
    /// <param name="config">The times.</param>
    public static bool MakesWay(bool? well, bool anotherIsWell, TimeSpan ledFor, HealthConfig config) =>
        well == false && anotherIsWell && ledFor > config.FailoverTimeout;
}
