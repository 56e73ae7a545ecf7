using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Engine.Access;

namespace PgCluster.Client;

internal sealed partial class ClusterConnection
{
    /// <summary>Runs <see cref="CheckAsync"/> for a daemon's metrics, on a connection of its own that leaves no session open.</summary>
    public static async Task<(IReadOnlyList<PreflightCheck> Checks, StoreHealth Store, PoolerInfo[] Poolers)> CheckOnceAsync(
        LoadedConfig loaded, TimeProvider time, CancellationToken cancellationToken)
    {
        await using var cluster = new ClusterConnection(loaded, time, NullLoggerFactory.Instance);

        // Some checks open a trial session in each database. Every agent runs the checks regularly, so TrialScope.Unproven limits that to
        // the databases that have not passed a trial yet. The agents repeat the other trials in the background.
        var (facts, checks) = await cluster.EvaluateAsync(_ => true, TrialScope.Unproven, cancellationToken);
        PoolerInfo[] poolers = [.. facts.View.Poolers.Select(one => one.Pooler)];
        return (checks, await cluster._store.GetHealthAsync(cancellationToken), poolers);
    }
}
