using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Oracles;
using PgCluster.Tests.Simulation.Postgres;
using PgCluster.Tests.Simulation.Runtime;

namespace PgCluster.Tests.Simulation.VirtualAddress;

/// <summary>One host answers for the virtual address, and its pooler works if any does, or its server is the primary.</summary>
internal static class AddressOracle
{
    private static readonly TimeSpan Interval = Ms(500);

    /// <summary>Two hosts that reach each other share the address only until their agents have spoken, or it has expired on one.</summary>
    public static async Task WatchAsync(SimulatedCluster cluster)
    {
        var shared = TimeSpan.Zero;
        while (cluster.Config.VirtualAddress.IsEnabled)
        {
            await cluster.World.Outside.After(Interval);
            var holders = cluster.Address.Holders.Where(node => !node.Host.IsFrozen).ToList();
            var isShared = holders is [var one, var other, ..] && IsOpen(one.Host, other.Host) && IsOpen(other.Host, one.Host);
            shared = isShared ? shared + Interval : TimeSpan.Zero;
            if (isShared && !cluster.Exclusions.MayShareAddress(holders, shared))
            {
                cluster.World.Fail($"{Violation.SharedAddress}: {string.Join(" and ", holders.Select(node => node.Name))} have it");
            }
        }

        static bool IsOpen(Host from, Host to) =>
            from.World.Network.Connects(from, to) && !from.World.Network.IsBlocked(from, to) && from.ExtraLatency < Ms(100);
    }

    /// <summary>An address that follows the primary stays on a standby only until its agent has probed it, or it has expired.</summary>
    public static async Task WatchStandbysAsync(SimulatedCluster cluster)
    {
        var lengths = cluster.Nodes.ToDictionary(node => node, _ => TimeSpan.Zero);
        while (cluster.Config.VirtualAddress.IsOnPrimary)
        {
            await cluster.World.Outside.After(Interval);
            foreach (var node in cluster.Nodes)
            {
                var isOnStandby = cluster.Address.Has(node) && !node.Host.IsFrozen && node.Server.Postmaster?.Phase == Phase.Standby
                    && node.Config.VirtualAddress.IsOnPrimary;
                lengths[node] = isOnStandby ? lengths[node] + Interval : TimeSpan.Zero;
                if (isOnStandby && !cluster.Exclusions.MayShareAddress([node], lengths[node]))
                {
                    cluster.World.Fail($"{Violation.SharedAddress}: the standby {node.Name} has it");
                }
            }
        }
    }

    /// <summary>Null if one node has the address, and it is the primary or a commit has passed its pooler since that time.</summary>
    public static string? FindOutage(SimulatedCluster cluster, TimeSpan since)
    {
        if (cluster.Config.VirtualAddress.IsOnPrimary)
        {
            return FindMisplaced(cluster);
        }

        // The address belongs to the site main, and cannot move to a pooler of the other site.
        var poolers = cluster.Poolers.Where(pooler => cluster.Config.SiteOfHost(pooler.Settings.Host) == SiteConfig.Main);
        if (!cluster.Config.VirtualAddress.IsEnabled || !poolers.Any(pooler => pooler.LastServed >= since))
        {
            return null;
        }

        return cluster.Address.Holders.ToList() switch
        {
            [var holder] => holder.Pooler?.LastServed >= since ? null : $"no commit passes the virtual address on {holder.Name}",
            var holders => $"{holders.Count} nodes have the virtual address",
        };
    }

    /// <summary>Null if only the primary has an address that follows it. No node has it while the site b is active.</summary>
    public static string? FindMisplaced(SimulatedCluster cluster)
    {
        if (cluster.Primary is not { } primary)
        {
            return "there is no primary";
        }

        if (cluster.Address.Holders.FirstOrDefault(node => node != primary) is { } stray)
        {
            return $"{stray.Name} has the virtual address, but {primary.Name} is the primary";
        }

        var isServed = cluster.Address.Has(primary) || primary.Site != SiteConfig.Main;
        return isServed ? null : $"the primary {primary.Name} does not have the virtual address";
    }
}
