using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Runtime;

namespace PgCluster.Tests.Simulation.VirtualAddress;

internal sealed class AddressPort(SimulatedProcess caller, Node node, AddressSegment segment) : IAddressHost
{
    public bool IsAssigned() => segment.Has(node);

    public Task CheckAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task<bool> HoldAsync(TimeSpan? within, CancellationToken cancellationToken)
    {
        var askedAt = caller.Clock.GetTimestamp();
        await caller.After(Ms(1));
        if (caller.Clock.GetElapsedTime(askedAt) > within)
        {
            return false;
        }

        segment.Hold(node);
        return true;
    }

    public async Task<bool> ReleaseAsync(CancellationToken cancellationToken)
    {
        await caller.After(Ms(1));
        return segment.Release(node);
    }

    public Task RetireAsync(CancellationToken cancellationToken) => ReleaseAsync(cancellationToken);

    public string[] ListClients() => segment.ClientsOf(node);

    public Task CloseClientsAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task ResetAsync(IReadOnlyCollection<string> clients, CancellationToken cancellationToken)
    {
        await caller.After(Ms(1));
        segment.Reset(node, clients);
    }

    public async Task<bool> AnswersAsync(CancellationToken cancellationToken)
    {
        var network = caller.World.Network;
        var holder = segment.Holders.FirstOrDefault(one => !one.Host.IsFrozen && network.Connects(node.Host, one.Host));
        await Task.Delay(holder is null ? Ms(100) : network.Latency(node.Host, holder.Host) * 2, caller.Clock, cancellationToken);
        return holder is not null;
    }

    public async Task RunCallbackAsync(bool holds, CancellationToken cancellationToken)
    {
        await Task.Delay(segment.CallbackTime, caller.Clock, cancellationToken);
        segment.LastAcquirer = holds ? node : segment.LastAcquirer;
    }

    public async Task<string?> TryAsClientAsync(CancellationToken cancellationToken) =>
        await AnswersAsync(cancellationToken) ? null : "no pooler responds at the virtual address";

    public Task<string?> FindCertificateFaultAsync(CancellationToken cancellationToken) => Task.FromResult<string?>(null);

    public Task<ProbeResult> LogInAsync(CancellationToken cancellationToken) => Task.FromResult(
        segment.Route?.Server.AcceptsWrites == true ? new ProbeResult(ProbeOutcome.Queried) : new(ProbeOutcome.Failed, "no primary"));
}
