using Microsoft.Extensions.Logging;
using PgCluster.Agent.Hosting;
using PgCluster.Engine.Poolers;

namespace PgCluster.Agent.Services;

/// <summary>
/// What a keeper does for its pooler besides answering: resumes what a killed predecessor left paused, and registers it in the store with
/// its last pause.
/// </summary>
internal static class ControlledPoolers
{
    /// <summary>What another process needs to go on with the pauses of these.</summary>
    public static async Task<IReadOnlyDictionary<string, KeptPause>> GiveAwayAsync(
        IEnumerable<ControlledPooler> poolers, CancellationToken cancellationToken)
    {
        var pauses = new Dictionary<string, KeptPause>(StringComparer.Ordinal);
        foreach (var pooler in poolers)
        {
            pauses[pooler.Config.Name] = await pooler.Keeper.GiveAwayAsync(cancellationToken);
        }

        return pauses;
    }

    /// <summary>The other process did not come to it.</summary>
    public static void TakeBack(IEnumerable<ControlledPooler> poolers)
    {
        foreach (var pooler in poolers)
        {
            pooler.Keeper.TakeBack();
        }
    }

    /// <summary>Goes on with the pauses that another process had of these.</summary>
    public static void ContinueFrom(IEnumerable<ControlledPooler> poolers, TransferredState state)
    {
        foreach (var pooler in poolers)
        {
            if (state.Pauses.TryGetValue(pooler.Config.Name, out var pause))
            {
                pooler.Keeper.RestoreFrom(pause);
            }
        }
    }

    /// <summary>Works until one of the tokens ends it; see <see cref="LeasedKey.RunAsync"/>.</summary>
    public static Task ServeAsync(
        ControlledPooler pooler, ClusterConfig config, IClusterStore store, TimeProvider time, ILoggerFactory logs, CancellationToken stop,
        CancellationToken followed)
    {
        var registration = new PoolerInfo
        {
            Cluster = config.Name,
            Name = pooler.Config.Name,
            Host = pooler.Config.Host,
            Port = pooler.Config.Port,
            Node = pooler.Config.Node.Length > 0 ? pooler.Config.Node : null,
            Keeper = pooler.Config.Keeper.ToString(),
        };
        var key = new LeasedKey(
            store, StoreKeys.Poolers + pooler.Config.Name, config.Agent.StateTtl, config.Agent.KeyRetryInterval, time,
            logs.CreateLogger<LeasedKey>());

        // Its last pause stands there too, so that whoever watches the store sees even one that is over at once.
        pooler.Keeper.Changed = key.Wake;
        return Task.WhenAll(
            pooler.Keeper.RecoverAsync(stop),
            key.RunAsync(() => PoolerRegistration.ToJson(registration with { LastPause = pooler.Keeper.Status.Last }), stop, followed));
    }
}
