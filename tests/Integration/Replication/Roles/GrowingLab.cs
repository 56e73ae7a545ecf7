using PgCluster.Engine.Configuration;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Replication.Roles;

/// <summary>
/// Two nodes, one synchronous, to which others are added. Periodic rounds are rare, so every observed change was triggered immediately.
/// </summary>
public sealed class GrowingLab : ClusterLab
{
    private readonly Dictionary<string, NodeConfig> _nodes = [];

    protected override int Nodes => 2;

    // None of these tests is about time, and a busy machine is slow.
    protected override Dictionary<string, string> Settings => new()
    {
        ["roles.adjustment_interval"] = "1h",
        ["leader.ttl"] = "2m",
    };

    /// <summary>Resets the cluster to this many nodes, at least two. Returns them in the order of their addition.</summary>
    public async Task<List<string>> HaveAsync(int count)
    {
        await this.ResumeAsync();
        await WaitUntilSoundAsync(TimeSpan.FromMinutes(3));
        var primary = await PrimaryAsync();
        var others = (await Cluster.GetNodesAsync(Token)).Select(n => n.Name).Where(n => n != primary).Order(StringComparer.Ordinal)
            .ToArray();
        foreach (var node in others.Skip(count - 1))
        {
            await this.RemoveAsync(node);
        }

        List<string> members = [primary, .. others.Take(count - 1)];
        while (members.Count < count)
        {
            await GrowAsync(members);
        }

        await Cluster.WaitForNodesAsync(members, NodeCondition.Ready, TimeSpan.FromMinutes(3), null, Token);
        return members;
    }

    /// <summary>Adds a node with the first free name, waits until it streams, and returns the name.</summary>
    public async Task<string> GrowAsync(List<string> members)
    {
        var name = Enumerable.Range(1, 9).Select(i => $"pg0{i}").First(n => !members.Contains(n));
        if (!_nodes.TryGetValue(name, out var node) && (node = Config.Nodes.FirstOrDefault(n => n.Name == name)) is null)
        {
            node = new NodeConfig
            {
                Name = name,
                Host = "127.0.0.1",
                Port = Ports.Take(),
                Agent = new HostPort("127.0.0.1", Ports.Take()),
                Http = new HostPort("127.0.0.1", Ports.Take()),
                DataDirectory = Path.Combine(Info.Path, name, "data"),
            };
            await StartAgentOfAsync(name);
        }

        _nodes[name] = node;
        await this.AddAsync(node);
        members.Add(name);
        return name;
    }
}
