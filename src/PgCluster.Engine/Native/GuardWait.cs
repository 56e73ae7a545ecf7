using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Native;

/// <summary>
/// Waits until a suspended cluster's leader has taken its guard off: until then, whoever ends its agent ends PostgreSQL too.
/// </summary>
internal static class GuardWait
{
    private static readonly TimeSpan BetweenLooks = TimeSpan.FromMilliseconds(100);

    // A leader whose agent is dead is gone after its lease; one that lives looks every second.
    private static readonly TimeSpan BeyondTheLease = TimeSpan.FromSeconds(10);

    /// <summary>Returns when no guard would end the leader's server, or when nobody leads.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.StepTimeout"/>: the leader has not said so in time; the suspension stands. <see cref="Reason.PlanStale"/>: the
    /// suspension has been ended meanwhile.
    /// </exception>
    public static async Task UntilOffAsync(
        IClusterStore store, ClusterConfig config, ClusterSuspension suspension, TimeProvider time, CancellationToken cancellationToken)
    {
        var budget = config.Leader.Ttl + BeyondTheLease;
        var began = time.GetTimestamp();
        var saidAt = 0L;
        while (await store.GetLeaderAsync(cancellationToken) is { } leader)
        {
            var entry = await store.GetAsync(StoreKeys.LastLeader, cancellationToken);
            var isOff = LastLeader.FromJson(entry?.Value) is { Unguarded: true } last && last.Term == leader.Term;

            // A leader takes its guard off after it has said so: what it says next proves that it has.
            if (isOff && saidAt != 0 && entry!.ModRevision > saidAt)
            {
                return;
            }

            saidAt = !isOff ? 0 : saidAt == 0 ? entry!.ModRevision : saidAt;
            if (await store.GetAsync(StoreKeys.Suspended, cancellationToken) is null)
            {
                if (time.GetUtcNow() >= suspension.Until)
                {
                    return;
                }

                throw new PgClusterException(
                    Reason.PlanStale,
                    $"maintenance mode of {suspension.Cluster} was ended immediately, by an operator or by an agent whose clock is "
                    + $"ahead of this "
                    + "machine's; run Test-PgCluster to compare the clocks") { Target = suspension.Cluster };
            }

            if (time.GetElapsedTime(began) > budget)
            {
                throw new PgClusterException(
                    Reason.StepTimeout,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{suspension.Cluster} is in maintenance mode, but the leader {leader.Node} did not disarm its software "
                        + $"watchdog within "
                        + $"{budget.TotalSeconds:0.###} s; do not stop its agent yet, "
                        + $"or the watchdog will kill PostgreSQL")) { Target = leader.Node };
            }

            await Task.Delay(BetweenLooks, time, cancellationToken);
        }
    }
}
