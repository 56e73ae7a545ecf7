using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using PgCluster.Adapters.Process;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>
/// Keeps the ports of a test's cluster from <see cref="LoopbackPorts"/> until disposal. A playground reserves its ports only during its
/// creation. Afterwards, another test could take the port of a server that is restarting, and one of the two would fail to start.
/// </summary>
internal sealed class ClusterPorts : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly LoopbackPorts _added = new();
    private readonly List<Socket> _reservations = [];

    /// <summary>Reserves a free port, such as one for a new node.</summary>
    public int Take() => _added.Take();

    /// <summary>Reserves ports that the cluster already has.</summary>
    public async Task KeepAsync(IEnumerable<int> ports)
    {
        foreach (var port in ports.Distinct())
        {
            _reservations.Add(await ReserveAsync(port));
        }
    }

    public void Dispose()
    {
        _added.Dispose();
        foreach (var reservation in _reservations)
        {
            reservation.Dispose();
        }

        _reservations.Clear();
    }

    private static async Task<Socket> ReserveAsync(int port)
    {
        var name = new UnixDomainSocketEndPoint(string.Create(CultureInfo.InvariantCulture, $"\0pgcluster-port-{port}"));
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var reservation = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            try
            {
                reservation.Bind(name);
                return reservation;
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse && clock.Elapsed < Patience)
            {
                // Another process holds the name while it probes the port.
                reservation.Dispose();
                await Task.Delay(TimeSpan.FromMilliseconds(20));
            }
        }
    }
}
