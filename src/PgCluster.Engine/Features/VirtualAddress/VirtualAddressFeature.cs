using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>One address for all clients, which belongs to a node whose pooler works, or to the primary.</summary>
internal sealed class VirtualAddressFeature : Feature
{
    public override IEnumerable<(string Name, string[] Consequences)> Causes => [("PoolerAnswers", [AddressCheckup.Name])];

    /// <summary>Gives an agent its ports. Call it before the agent runs, if the cluster has a virtual address.</summary>
    /// <param name="console">The node's pooler; null for none.</param>
    /// <param name="clients">The watch of that pooler, which the caller runs.</param>
    public static IAddressKeeper Attach(AgentLoop agent, IAddressHost host, IPoolerConsole? console, PoolerWatch? clients) =>
        agent.Duties.OfType<Duty>().Single().Attach(host, console, clients);

    public override NodeDuty? CreateDuty(DutyParts parts)
    {
        if (!parts.Site.OwnSite.VirtualAddress.IsEnabled)
        {
            return null;
        }

        if (parts.Site.OwnSite.VirtualAddress.IsOnPrimary)
        {
            return new Duty(
                parts.Node.Self.Site,
                (host, _, _) =>
                    new PrimaryAddressKeeper(parts.Node, parts.Etcd, parts.Local, parts.Site, parts.Lease, parts.Others.Peers, host));
        }

        return new Duty(
            parts.Node.Self.Site,
            (host, console, clients) =>
                new AddressKeeper(parts.Node, parts.Etcd, parts.Local, parts.Site, parts.Others, host, console, clients));
    }

    /// <summary>A fault that the primary shares is no reason to stay there.</summary>
    public override string? ObjectToPromotion(NodeObservation standby, NodeObservation? primary) =>
        standby.Report?.VirtualAddress is { FollowsPrimary: true, Fault: { } fault } && primary?.Report?.VirtualAddress?.Fault is null
            ? $"cannot serve the virtual address: {fault}"
            : null;

    public override Task<IEnumerable<PreflightCheck>> CheckAsync(ClusterScope cluster, ClusterView view, CancellationToken token) =>
        AddressCheckup.RunAsync(cluster, view, token);

    private sealed class Duty(string site, Func<IAddressHost, IPoolerConsole?, PoolerWatch?, IAddressKeeper> createKeeper) : NodeDuty
    {
        private IAddressKeeper? _keeper;

        public override IEnumerable<string> Keys => [AddressRecord.KeyOf(site), StoreKeys.AddressSilences];

        public override IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops => Keeper.Loops;

        private IAddressKeeper Keeper => _keeper ?? throw new InvalidOperationException("no host is attached");

        public IAddressKeeper Attach(IAddressHost host, IPoolerConsole? console, PoolerWatch? clients) =>
            _keeper = createKeeper(host, console, clients);

        public override void Observe(ClusterState state) => Keeper.Observe(state);

        public override Task OnAsync(DutyEvent moment, CancellationToken cancellationToken) => moment switch
        {
            DutyEvent.Leaving => Keeper.LeaveAsync(cancellationToken),
            _ => Task.CompletedTask,
        };

        public override NodeReport AddTo(NodeReport report) => report with { VirtualAddress = Keeper.Status };
    }
}
