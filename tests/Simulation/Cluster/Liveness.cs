using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.State;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>The liveness property: after the faults have ended, the cluster becomes healthy.</summary>
internal sealed class Liveness(SimulatedCluster cluster)
{
    /// <summary>Room for a crash recovery of 70 s that is given up twice, and for the lease of an operator's lock.</summary>
    public static readonly TimeSpan Bound = TimeSpan.FromMinutes(6);

    /// <summary>True once a disk or etcd has lost data. The cluster may then stay damaged, provided that it says so.</summary>
    public bool HasLostState { get; set; }

    /// <summary>True when it has come to that.</summary>
    public bool NeedsOperator { get; private set; }

    private World World => cluster.World;

    public async Task VerifyAsync()
    {
        var since = World.Now;
        while (!await World.UntilAsync(() => cluster.FindDamage(since) is null, Seconds(60)))
        {
            NeedsOperator = HasLostState && World.Now - since > Bound / 4 && HasAskedForOperator();
            if (NeedsOperator)
            {
                return;
            }

            if (World.Now - since >= Bound)
            {
                World.Fail($"no recovery: {Bound.TotalMinutes} minutes after the last fault, {cluster.FindDamage(since)}");
            }

            await EndRestoredMaintenanceAsync();
            await FailOverByHandAsync();
        }

        // A slow recovery that has not taken place is no part of the next fault.
        foreach (var node in cluster.Nodes)
        {
            node.Server.RecoveryTime = TimeSpan.Zero;
        }

        World.Trace?.Write("scenario", "the cluster is healthy");
    }

    private bool HasAskedForOperator() => cluster.Config.Failover.Mode == FailoverMode.Manual
        || cluster.Etcd.List(StoreKeys.History)
            .Exists(entry => entry.Value.Contains(nameof(OperationOutcome.NeedsOperator), StringComparison.Ordinal));

    /// <summary>A snapshot of etcd can contain maintenance mode. The manual tells the DBA to end it after a restore.</summary>
    private async Task EndRestoredMaintenanceAsync()
    {
        if (HasLostState && cluster.Etcd.List(StoreKeys.Suspended).Count > 0)
        {
            await cluster.Operator.ResumeAsync();
        }
    }

    /// <summary>In failover.mode manual, the DBA replaces a last leader that has no primary's data directory to start from.</summary>
    private async Task FailOverByHandAsync()
    {
        if (cluster is { Config.Failover.Mode: FailoverMode.Manual, Primary: null, LastLeader.Node: var last }
            && cluster[last].Server.Disk.Files is null or { Signal: Signal.Standby })
        {
            await cluster.Operator.FailOverAsync(new() { Force = true, AllowDataLoss = !cluster.Ledger.IsStrict });
        }
    }
}
