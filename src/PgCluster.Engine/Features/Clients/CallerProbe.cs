namespace PgCluster.Engine.Features.Clients;

/// <summary>Repeats the agents' probes from the machine that runs a check, which is on the applications' side of the firewalls.</summary>
/// <param name="isLocal">Whether a host name or address belongs to this machine.</param>
internal sealed class CallerProbe(ClusterConfig config, IProbeClient client, Func<string, bool> isLocal)
{
    /// <param name="commits">False to write no WAL.</param>
    /// <param name="holders">The nodes that have a virtual address.</param>
    public async Task<IReadOnlyList<PreflightCheck>> RunAsync(
        IReadOnlyList<ProbeStatus> probes, IReadOnlyCollection<string> holders, bool commits, CancellationToken cancellationToken)
    {
        // A pooler that fails on its own host is already reported.
        var working = config.Poolers.Join(
            probes.Where(probe => probe is { Route: not null, Result.IsFailure: false }), pooler => pooler.Name, probe => probe.Pooler,
            (pooler, probe) => (Pooler: pooler, Probe: probe));
        var sites = working.GroupBy(one => config.SiteOf(one.Pooler)).Select(TrySiteAsync);
        return [.. (await Task.WhenAll(sites)).SelectMany(ReachRule.Judge)];

        Task<RouteTrial[]> TrySiteAsync(IGrouping<string, (PoolerConfig Pooler, ProbeStatus Probe)> site)
        {
            List<Task<RouteTrial>> trials = [];
            foreach (var (pooler, probe) in site)
            {
                // The CA file in the probe's route is a path on the controller's host. If there is one, this machine uses its own CA file
                // instead.
                var ownCaFile = pooler.CaFile.Length > 0 ? pooler.CaFile : config.Tls.CaFile;
                var caFile = probe.Route!.CaFile.Length > 0 ? ownCaFile : "";
                var route = new ProbeRoute(pooler.Host, pooler.Port, probe.Route.Database).VerifiedWith(caFile, config);
                var node = pooler.Node.Length > 0 ? pooler.Node : null;

                // A pooler that listens on loopback on another host cannot be reached from here. If its controller is on loopback too, the
                // whole cluster is on one machine.
                var isForOtherHosts = !HostPort.IsLoopback(pooler.Host) || HostPort.IsLoopback(pooler.Keeper.Host);
                if (isForOtherHosts)
                {
                    var kind = node is null ? RouteKind.SeparatePooler : RouteKind.NodePooler;
                    trials.Add(TryAsync(kind, $"pooler {pooler.Name} at {route}", node, route, probe));
                }

                var address = VirtualAddressConfig.PoolerEndPointOf(config.AtSite(site.Key));
                if (node is not null && holders.Contains(node) && address is not null)
                {
                    var shared = new ProbeRoute(address.Host, address.Port, route.Database).VerifiedWith(caFile, config);
                    trials.Add(TryAsync(RouteKind.Address, $"the virtual address {shared} on {node}", node, shared, probe));
                }
            }

            return Task.WhenAll(trials);
        }

        async Task<RouteTrial> TryAsync(RouteKind kind, string name, string? node, ProbeRoute route, ProbeStatus own)
        {
            var logsIn = own.Result.IsSuccess && client.HasPassword;
            return new(kind, name, node, isLocal(route.Host), await ProbeTwiceAsync(route, logsIn, commits, cancellationToken));
        }
    }

    /// <summary>Probes an address that follows the primary. It needs no pooler.</summary>
    /// <param name="primary">Null if there is none, which other checks report.</param>
    public async Task<IReadOnlyList<PreflightCheck>> TryPrimaryAddressAsync(
        string? primary, bool commits, CancellationToken cancellationToken)
    {
        if (config.Nodes.FirstOrDefault(one => one.Name == primary) is not { } node
            || ProbeRoute.ToPrimaryAddress(config.AtSite(node.Site)) is not { } route)
        {
            return [];
        }

        var result = await ProbeTwiceAsync(route, client.HasPassword, commits, cancellationToken);
        var reachesServer = result.Outcome != ProbeOutcome.Unreachable
            || await client.ConnectAsync(route with { Host = node.Host }, cancellationToken) is null;
        return [ReachRule.JudgePrimaryAddress(route, node.Name, result, reachesServer)];
    }

    private async Task<ProbeResult> ProbeTwiceAsync(ProbeRoute route, bool logsIn, bool commits, CancellationToken cancellationToken)
    {
        var result = await ProbeAsync(route, logsIn, commits, cancellationToken);
        if (result.IsFailure && result.Outcome != ProbeOutcome.Refused)
        {
            // A failover or a reload may have begun since the agent's probe.
            result = await ProbeAsync(route, logsIn, commits: false, cancellationToken);
        }

        return result;
    }

    /// <summary>
    /// Logs in through a route, or only connects if no login is possible. The pooler's rules need not admit this machine, so the caller
    /// takes a refused login as proof that the route is open.
    /// </summary>
    private async Task<ProbeResult> ProbeAsync(ProbeRoute route, bool logsIn, bool commits, CancellationToken cancellationToken)
    {
        if (!logsIn)
        {
            var error = await client.ConnectAsync(route, cancellationToken);
            return error is null ? new(ProbeOutcome.Skipped) : new(ProbeOutcome.Unreachable, error);
        }

        return commits ? await client.CommitAsync(route, cancellationToken) : await client.QueryAsync(route, cancellationToken);
    }
}
