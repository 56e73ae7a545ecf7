using System.Net;
using System.Net.NetworkInformation;
using PgCluster.Adapters;
using PgCluster.Adapters.Clients;
using PgCluster.Adapters.Peers;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

/// <summary>
/// Finds out whether applications can use the cluster. It collects the results of the client probes that the agents and proxies run, and
/// also connects to the poolers from this machine.
/// </summary>
internal sealed class ClientInquiry(ClusterConfig config, GrpcClusterPeers peers, TimeProvider time)
{
    /// <summary>The outages that the daemons have seen, for notifications.</summary>
    public async Task<ClientOutages> FindOutagesAsync(CancellationToken cancellationToken) =>
        ClientCheckup.FindOutages(config, await AskAsync(refresh: false, cancellationToken));

    /// <param name="viewing">The observation of the cluster, which may still be in progress.</param>
    /// <param name="commits">True to run new probes that commit a transaction. False to use the daemons' latest results, so that regular
    /// checks write no WAL.</param>
    public async Task<IReadOnlyList<PreflightCheck>> CheckAsync(
        Task<ClusterView> viewing, bool commits, CancellationToken cancellationToken)
    {
        var answers = await AskAsync(refresh: commits, cancellationToken);
        var view = await viewing;

        // The nodes that currently have the virtual address.
        var holders = view.Nodes.Where(node => node.Report?.VirtualAddress?.Holds == true).Select(node => node.Name).ToList();
        var localHosts = await FindLocalHostsAsync(cancellationToken);
        await using var client = new ProbeClient(config.Postgres.PasswordFile, time);
        var probe = new CallerProbe(config, client, localHosts.Contains);
        PreflightCheck[] routes =
        [
            .. await probe.RunAsync([.. answers.SelectMany(answer => answer.Report?.Probes ?? [])], holders, commits, cancellationToken),
            .. await probe.TryPrimaryAddressAsync(view.Primary?.Name, commits, cancellationToken),
        ];

        // The agents of pgsql-cluster-manager are left out, because another check reports them.
        var ours = answers.ExceptBy(view.Nodes.Where(node => node.IsPgcm).Select(node => node.Name), answer => answer.Daemon).ToList();
        return [.. ClientCheckup.OfProbes(config, ours, routes), .. ClientCheckup.OfErrors(ours)];
    }

    private async Task<ClientAnswer[]> AskAsync(bool refresh, CancellationToken cancellationToken)
    {
        var agents = config.Manager.Has(ManagerCapability.Agents) ? config.Nodes.Select(node => (node.Name, Address: node.Agent)) : [];
        var daemons = agents.Concat(config.Poolers.Select(pooler => (pooler.Name, Address: pooler.Keeper))).DistinctBy(one => one.Address);
        return await Task.WhenAll(daemons.Select(daemon => AskOneAsync(daemon.Name, daemon.Address)));

        async Task<ClientAnswer> AskOneAsync(string name, HostPort address)
        {
            try
            {
                // A refresh waits for new probes, and so has a long timeout. A quick call comes first, so that a lost host fails early.
                var report = await Daemon(name, address, TimeSpan.Zero).GetClientsAsync(refresh: false, cancellationToken);
                if (refresh)
                {
                    report = await Daemon(name, address, ProbeTiming.Verdict).GetClientsAsync(refresh: true, cancellationToken);
                }

                return new(name, report);
            }
            catch (PgClusterException e)
            {
                return new(name, null, e);
            }
        }
    }

    private GrpcDiagnostics Daemon(string name, HostPort address, TimeSpan work) =>
        peers.DiagnosticsAt(address.ToString(), $"the daemon of {name}", config.Failover.HealthCheckTimeout + work);

    /// <summary>The pooler hosts that resolve to an address of this machine.</summary>
    private async Task<HashSet<string>> FindLocalHostsAsync(CancellationToken cancellationToken)
    {
        var own = NetworkInterface.GetAllNetworkInterfaces().SelectMany(one => one.GetIPProperties().UnicastAddresses)
            .Select(one => one.Address).ToHashSet();
        var hosts = config.Poolers.Select(pooler => pooler.Host).Distinct();
        var addresses = await HostAddresses.FindAsync(hosts, ProbeTiming.Timeout, time, cancellationToken);
        return [.. addresses.Where(host => host.Value.Any(one => IPAddress.IsLoopback(one) || own.Contains(one))).Select(host => host.Key)];
    }
}
