using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>Checks that one node has the virtual address, that it works from every node, and that the others could take it.</summary>
internal static class AddressCheckup
{
    public const string Name = "VirtualAddress";

    public static string[] HoldersIn(ClusterView view, string? site) =>
        [.. view.Nodes.Where(node => node.Node.Site == site && node.Report?.VirtualAddress?.Holds == true).Select(node => node.Name)];

    /// <summary>Other checks report a site at which no agent responds.</summary>
    public static async Task<IEnumerable<PreflightCheck>> RunAsync(ClusterScope cluster, ClusterView view, CancellationToken token)
    {
        var sites = view.Nodes.Where(node => node.Answers).Select(node => node.Node.Site).Distinct().Select(cluster.Config.AtSite)
            .Where(site => site.VirtualAddress.IsEnabled).Select(site => cluster with { Config = site })
            .Select(site => site.Config.VirtualAddress.IsOnPrimary
                ? RunForPrimaryAsync(site, view, token)
                : RunAtSiteAsync(site, view, token));
        return (await Task.WhenAll(sites)).SelectMany(checks => checks);
    }

    /// <summary>An address that follows the primary belongs to no node while the other site is active.</summary>
    private static async Task<IEnumerable<PreflightCheck>> RunForPrimaryAsync(
        ClusterScope cluster, ClusterView view, CancellationToken token)
    {
        var address = cluster.Config.VirtualAddress;
        var site = cluster.Config.Nodes[0].Site;
        var primary = view.Primary;
        var isRemote = primary is not null && primary.Node.Site != site;
        var misplaced = FindMisplaced(address.Ip, HoldersIn(view, site), primary?.Name, isRemote);
        var nodes = view.Nodes.Where(node => node.Node.Site == site && node.Report is not null);
        var ofNodes = await Task.WhenAll(nodes.Select(InspectAndTryAsync));
        PreflightCheck[] problems = [.. ofNodes.Prepend(misplaced).OfType<PreflightCheck>()];
        if (problems.Length > 0)
        {
            return problems;
        }

        var evidence = isRemote
            ? $"no node has the virtual address {address.Ip}, because the primary is at the other site"
            : $"the primary {primary!.Name} has the virtual address {address.Ip}, and accepts writes there";
        return [new(Name, CheckStatus.Passed, evidence)];

        async Task<PreflightCheck?> InspectAndTryAsync(NodeObservation node)
        {
            if (Inspect(node, address) is { } problem)
            {
                return problem;
            }

            return misplaced is null ? await TryAsync(cluster, node, isRemote ? null : primary!.Name, token) : null;
        }
    }

    /// <param name="primary">Null unless exactly one node runs as the primary.</param>
    private static PreflightCheck? FindMisplaced(string ip, string[] holders, string? primary, bool isRemote)
    {
        if (primary is null)
        {
            return Problem(CheckStatus.Failed, $"the virtual address {ip} follows the primary, but the cluster has no single primary",
                "correct the other problems that are reported");
        }

        var strays = holders.Where(holder => holder != primary).ToList();
        if (strays.Count > 0)
        {
            return Problem(CheckStatus.Failed,
                $"the virtual address {ip} is on {string.Join(" and ", strays)}, but {primary} is the primary",
                "restore the network between the agents, and run Update-PgCluster");
        }

        if (holders.Length == 0 && !isRemote)
        {
            return Problem(CheckStatus.Failed, $"the primary {primary} does not have the virtual address {ip}",
                $"check that {primary} holds the leader lease, and read its agent log");
        }

        return null;
    }

    private static async Task<IEnumerable<PreflightCheck>> RunAtSiteAsync(ClusterScope cluster, ClusterView view, CancellationToken token)
    {
        var ip = cluster.Config.VirtualAddress.Ip;
        var holders = HoldersIn(view, cluster.Config.Nodes[0].Site);
        var nodes = view.Nodes.Where(node => node.Report is not null && cluster.Config.Poolers.Any(pooler => pooler.Node == node.Name));
        PreflightCheck?[] problems =
        [
            holders switch
            {
                [_] => null,
                [] => Problem(CheckStatus.Failed, $"no node reports that it has the virtual address {ip}",
                    "start the agents and poolers, and make sure that no other host uses the address"),
                _ => Problem(CheckStatus.Failed, $"{string.Join(" and ", holders)} each have the virtual address {ip}",
                    "restore the network between their agents"),
            },
            // A node without a fault of its own also connects through the address, if exactly one node has it.
            .. await Task.WhenAll(nodes.Select(async node => Inspect(node, cluster.Config.VirtualAddress)
                ?? (holders is [var one] ? await TryAsync(cluster, node, one, token) : null))),
            FindFalseAlarm(cluster.Config, nodes),
        ];
        return problems.Any(problem => problem is not null)
            ? problems.OfType<PreflightCheck>()
            : [new(Name, CheckStatus.Passed, $"{holders[0]} has the virtual address {ip}, and its pooler responds there")];
    }

    private static PreflightCheck? Inspect(NodeObservation node, VirtualAddressConfig address) => node.Report!.VirtualAddress switch
    {
        null => Problem(CheckStatus.Failed, $"the agent of {node.Name} has no virtual address in its configuration",
            "run Update-PgCluster", node.Name),
        { Address: { } other } when other != address.Ip => Problem(CheckStatus.Failed,
            $"the agent of {node.Name} has the virtual address {other} in its configuration, instead of {address.Ip}",
            "run Update-PgCluster", node.Name),
        { FollowsPrimary: var follows } when (follows ?? false) != address.IsOnPrimary => Problem(CheckStatus.Failed,
            $"the agent of {node.Name} has another value of virtual_address.follows", "run Update-PgCluster", node.Name),
        { Fault: { } fault } => Problem(CheckStatus.Failed, $"{node.Name} cannot serve the virtual address: {fault}",
            $"correct that on {node.Name}, or run Update-PgCluster", node.Name),
        _ => null,
    };

    /// <summary>Warns if the agents wait longer for a silent node, because the address has once left a node that had not failed.</summary>
    private static PreflightCheck? FindFalseAlarm(ClusterConfig config, IEnumerable<NodeObservation> nodes) =>
        nodes.Select(node => node.Report!.VirtualAddress?.FalseAlarm).OfType<string>().FirstOrDefault() is { } alarm
            ? new(Name, CheckStatus.Warning,
                $"the virtual address leaves a lost host only after {DurationText.Format(config.Leader.Ttl)}, because {alarm}",
                FailoverTimeCheck.RemedyFor(config.Etcd, StoreKeys.AddressSilences))
            : null;

    /// <param name="holder">Null if no node should have the address.</param>
    private static async Task<PreflightCheck?> TryAsync(ClusterScope cluster, NodeObservation node, string? holder, CancellationToken token)
    {
        var ofHolder = holder is null ? "" : $"; the holder is {holder}";
        var forLogin = cluster.Config.VirtualAddress.IsOnPrimary ? ProbeTiming.Timeout : TimeSpan.Zero;
        using var limit = new TimeLimit((cluster.Config.Postgres.ConnectTimeout * 3) + forLogin, cluster.Time, token);
        try
        {
            return await cluster.Peers.Address(node.Name).TryAsClientAsync(limit.Token) is { } why
                ? Problem(CheckStatus.Failed, $"on {node.Name}, {why}{ofHolder}",
                    "run Update-PgCluster, and check the firewalls; most clouds need virtual_address.callback", node.Name)
                : null;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !token.IsCancellationRequested)
        {
            var remedy = (e as PgClusterException)?.Remedy ?? "check the agent log";
            return Problem(CheckStatus.Warning, $"{node.Name} could not try the virtual address: {e.Message}", remedy, node.Name);
        }
    }

    private static PreflightCheck Problem(CheckStatus status, string evidence, string remedy, string? node = null) =>
        new(Name, status, evidence, remedy, Reason.PoolerUnreachable) { Node = node };
}
