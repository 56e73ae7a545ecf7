using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Oracles;

/// <summary>The servers that may accept writes without the leader lease, and the hosts that may share the virtual address.</summary>
internal sealed partial class Exclusions
{
    /// <summary>A probe, the timeout of a clean shutdown, and a kill.</summary>
    private static readonly TimeSpan AgentReaction = Seconds(3);

    // The servers that an operator has declared down, each with the time for which its agent has reached etcd again.
    private readonly Dictionary<Postmaster, Streak> _declaredDown = [];
    private readonly HashSet<Postmaster> _startedByOthers = [];
    private (Postmaster Server, string Term, TimeSpan Until)? _startedManually;
    private (IReadOnlyList<Node> Nodes, TimeSpan Until) _replacedSite = ([], TimeSpan.Zero);

    /// <summary>How long the current agent of each node has been running.</summary>
    private Dictionary<Node, Streak> Agents => field ??= cluster.Nodes.ToDictionary(node => node, WatchAgent);

    /// <summary>True if a server that accepts writes does not count as a writer.</summary>
    public bool MayWriteWithoutLease(Node node) => IsUnfenced(node) || IsOutsideCluster(node);

    /// <summary>True if neither the data nor the commits of this server are the cluster's.</summary>
    public bool IsOutsideCluster(Node node) =>
        Apply(Exclusion.StartedByAnotherProgram, node.Server.Postmaster is { } server && _startedByOthers.Contains(server))
        || Apply(Exclusion.ReplacedSite, World.Now < _replacedSite.Until && _replacedSite.Nodes.Contains(node));

    /// <summary>True if the last leader may accept writes, although it has released its lease.</summary>
    public bool MayPrecedeLease(Node node) => Apply(
        Exclusion.StartedBeforeItsLease,
        _startedManually is var (server, _, until) && server == node.Server.Postmaster && World.Now < until);

    /// <summary>An operator has started a server that was stopped.</summary>
    public void OnStartedManually(Postmaster server) =>
        _startedManually = cluster.LastLeader is { Unguarded: true } last ? (server, last.Term, World.Now + Seconds(10)) : null;

    /// <summary>Another program has started a former primary, or is promoting a standby.</summary>
    public void OnMadePrimaryByOthers(Postmaster server) => _startedByOthers.Add(server);

    /// <summary>A forced move begins, while these nodes of the other site run on.</summary>
    public void OnSiteCutOff(IReadOnlyList<Node> nodes) => _replacedSite = (nodes, TimeSpan.MaxValue);

    public void OnLinkReturned() => _replacedSite.Until = World.Now + Seconds(10);

    /// <summary>True if the agents have not yet had the time to remove the virtual address from one of its holders.</summary>
    /// <param name="shared">How long two hosts that reach each other have had the address.</param>
    public bool MayShareAddress(IEnumerable<Node> holders, TimeSpan shared) => Apply(
        Exclusion.SharedAddress,
        shared <= AgentReaction
        || (shared <= AddressTiming.Lifetime + AgentReaction && holders.Any(node => Agents[node].Length <= AgentReaction)));

    /// <summary>True for a former leader that nothing has stopped. It must not acknowledge a commit that its successor lacks.</summary>
    private bool IsUnfenced(Node node) =>
        Apply(Exclusion.FrozenAgentAndWatchdog, node.Guard.HasMissedKill && Agents[node].Length < AgentReaction)
        || Apply(Exclusion.UnenforcedStandbyLease, node.Guard is { HasMissedFreeze: true, HasMissedKill: false })
        || Apply(Exclusion.DeclaredDown, node.Server.Postmaster is { } server && _declaredDown.ContainsKey(server));

    /// <summary>Measures how long one agent process has run without delays. A new process begins at zero.</summary>
    private Streak WatchAgent(Node node)
    {
        var previous = node.Agent;
        return new(World, () =>
        {
            var isSame = previous == node.Agent;
            previous = node.Agent;
            return isSame && HasQuickAgent(node);
        });
    }

    private void DeclareDown(Node node)
    {
        if (node.Server.Postmaster is { } server)
        {
            _declaredDown[server] =
                new(World, () => HasQuickAgent(node) && cluster.Etcd.Process.IsRunning && IsClear(node.Host, cluster.Etcd.Host));
        }
    }

    /// <summary>Ends the exclusions of servers that their agents have had enough time to stop.</summary>
    private void UpdateWriters()
    {
        foreach (var agent in Agents.Values)
        {
            agent.Update();
        }

        foreach (var (server, reachesEtcd) in _declaredDown)
        {
            reachesEtcd.Update();
            if (reachesEtcd.Length > Seconds(10))
            {
                _declaredDown.Remove(server);
            }
        }

        if (_startedByOthers.Count > 0)
        {
            _startedByOthers.RemoveWhere(server => Agents[cluster[server.Server.Name]].Length > AgentReaction);
        }

        // The start can precede the release of the old lease, so only a new term ends the exclusion.
        if (_startedManually is var (_, term, _) && cluster.LastLeader?.Term != term)
        {
            _startedManually = null;
        }
    }
}
