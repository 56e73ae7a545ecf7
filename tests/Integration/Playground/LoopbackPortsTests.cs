using System.Net;
using System.Net.Sockets;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Playground;

[Collection(LoopbackPortsGroup.Name)]
public sealed class LoopbackPortsTests
{
    [Fact]
    public async Task A_reserved_port_is_not_allocated_twice()
    {
        using var first = new LoopbackPorts();
        using var second = new LoopbackPorts();
        var taken = await Task.WhenAll(
            new[] { first, second }.Select(ports => Task.Run(() => Enumerable.Range(0, 200).Select(_ => ports.Take()).ToList())));
        Assert.Equal(400, taken.SelectMany(port => port).Distinct().Count());
        foreach (var port in taken[0])
        {
            using var listener = new TcpListener(IPAddress.Loopback, port);
            listener.Start();
        }
    }

    [Fact]
    public void A_port_that_is_in_use_or_reserved_is_skipped()
    {
        using var ports = new LoopbackPorts();

        // Every port but one is excluded, so Take can only return that one.
        var excluded = Enumerable.Range(20_000, 45_000).ToHashSet();
        int used;
        using (var other = new LoopbackPorts())
        {
            used = other.Take();
        }

        excluded.Remove(used);
        using (var listener = new TcpListener(IPAddress.Any, used))
        {
            listener.Start();
            Assert.Equal(Reason.PlaygroundFailed, Assert.Throws<PgClusterException>(() => ports.Take(excluded)).Reason);
        }

        Assert.Equal(used, ports.Take(excluded));
        Assert.Throws<PgClusterException>(() => ports.Take(excluded));
    }

    [Fact]
    public async Task The_port_of_a_stopped_server_is_skipped_while_its_lab_exists()
    {
        int port;
        using (var creation = new LoopbackPorts())
        {
            port = creation.Take();
        }

        var excluded = Enumerable.Range(20_000, 45_000).Where(other => other != port).ToHashSet();
        using var ports = new LoopbackPorts();
        using (var lab = new ClusterPorts())
        {
            await lab.KeepAsync([port]);
            Assert.Throws<PgClusterException>(() => ports.Take(excluded));
        }

        Assert.Equal(port, ports.Take(excluded));
    }
}
