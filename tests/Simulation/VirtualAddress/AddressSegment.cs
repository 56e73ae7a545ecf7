using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Runtime;

namespace PgCluster.Tests.Simulation.VirtualAddress;

/// <summary>The virtual address in the hosts' kernels, and a client on the operator's host that waits for a response.</summary>
internal sealed class AddressSegment(SimulatedCluster cluster)
{
    private readonly Dictionary<Node, (int Boot, TimeSpan Until)> _assigned = [];
    private (Node Node, int Boot, string Name)? _connection;

    /// <summary>The node whose announcement the client has received last.</summary>
    public Node? Route { get; private set; }

    /// <summary>The node to which the client is connected. Only a reset makes it reconnect.</summary>
    public Node? ConnectedTo => _connection?.Node;

    public int Moves { get; private set; }

    /// <summary>How often a host has added the address while another running host had it.</summary>
    public int Overlaps { get; private set; }

    public TimeSpan CallbackTime { get; set; }

    /// <summary>The node whose on_acquire has finished last, to which a cloud would deliver the packets.</summary>
    public Node? LastAcquirer { get; set; }

    public IEnumerable<Node> Holders => cluster.Nodes.Where(Has);

    public bool Has(Node node) =>
        _assigned.TryGetValue(node, out var entry) && entry.Boot == node.Host.Boots && cluster.World.Now < entry.Until;

    public void Hold(Node node)
    {
        if (!Has(node) && Holders.Any(other => other.Host.IsOn))
        {
            Overlaps++;
        }

        _assigned[node] = (node.Host.Boots, cluster.World.Now + AddressTiming.Lifetime);
        if (Reaches(node))
        {
            if (Route != node)
            {
                Moves++;
                Route = node;
            }

            _connection ??= ConnectionTo(node);
        }
    }

    public bool Release(Node node) => Has(node) && _assigned.Remove(node);

    public string[] ClientsOf(Node node) => _connection is { } open && (open.Node, open.Boot) == (node, node.Host.Boots) ? [open.Name] : [];

    /// <summary>The new holder resets the connections to its predecessor. If the client has one of them, it reconnects.</summary>
    public void Reset(Node sender, IReadOnlyCollection<string> clients)
    {
        if (Reaches(sender) && Route == sender && ClientsOf(sender) is [] && clients.Contains(_connection?.Name))
        {
            _connection = ConnectionTo(sender);
        }
    }

    private bool Reaches(Node node) => cluster.World.Network.Connects(cluster.Operator.Host, node.Host);

    private (Node, int, string) ConnectionTo(Node node) => (node, node.Host.Boots, $"client:{Moves}");
}
