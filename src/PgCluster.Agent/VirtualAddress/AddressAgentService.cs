using Grpc.Core;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.VirtualAddress;
using PgCluster.Agent.Clients;
using PgCluster.Agent.Services;
using PgCluster.Client;
using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Engine.Node;
using PgCluster.Protos.V1;

namespace PgCluster.Agent.VirtualAddress;

/// <summary>
/// Adds the virtual address to an agent. It creates the <see cref="IAddressKeeper"/>, which decides whether this host has the address, and
/// serves the gRPC requests that other agents and clients send to it.
/// </summary>
internal sealed class AddressAgentService : AddressAgent.AddressAgentBase, IAsyncDisposable
{
    private readonly AddressHost _host;
    private readonly PgBouncerConsole? _console;
    private readonly IAddressKeeper _keeper;
    private readonly string _site;

    public AddressAgentService(AgentLoop agent, string node, IClusterPeers peers, ClientWatches clients, TimeProvider time)
    {
        var pooler = agent.Config.Poolers.FirstOrDefault(one => one.Node == node);
        _site = agent.Config.Node(node).Site;
        _host = new(agent.Config.AtSite(_site), agent.Config.Node(node), pooler, peers, time);
        _console = pooler is null ? null : ControlledPooler.OpenConsole(pooler, time, ControlledPooler.TemplateOf(agent.Config, pooler));
        _keeper = VirtualAddressFeature.Attach(agent, _host, _console, clients.Find(pooler?.Name));
    }

    public override async Task<AddressDocument> Exchange(AddressDocument request, ServerCallContext context) =>
        new() { Json = (await _keeper.ExchangeAsync(GrpcAddressAgent.Read(request), context.CancellationToken)).ToJson() };

    public override async Task<AddressEmpty> Leave(AddressEmpty request, ServerCallContext context)
    {
        await _keeper.LeaveAsync(context.CancellationToken);
        return new();
    }

    public override async Task<TryAddressResponse> TryAsClient(AddressEmpty request, ServerCallContext context) =>
        new() { Problem = await _keeper.TryAsClientAsync(context.CancellationToken) ?? "" };

    /// <summary>
    /// Removes the virtual address from this host if the configuration file now has another address or none. The next agent reads only that
    /// file, and would leave the old address in place. Call this when the process has ended its work for good.
    /// </summary>
    /// <param name="loaded">The configuration with which this process has started.</param>
    public async Task RetireIfChangedAsync(LoadedConfig loaded)
    {
        ClusterConfig next;
        try
        {
            next = ClusterConfiguration.Load(loaded.File, loaded.Flags).Config;
        }
        catch (PgClusterException)
        {
            // An invalid file does not show that the operator wants another address, so the address stays.
            return;
        }

        if (next.AtSite(_site).VirtualAddress.Ip != _keeper.Status.Address)
        {
            await _keeper.Local.RetireAsync("the configuration no longer has it", CancellationToken.None);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _host.Dispose();
        if (_console is not null)
        {
            await _console.DisposeAsync();
        }
    }
}
