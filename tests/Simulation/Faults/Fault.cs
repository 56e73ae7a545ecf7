using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>
/// Something that happens to a cluster. <paramref name="RunAsync"/> causes it, and ends it after <see cref="Scene.HoldAsync"/>.
/// </summary>
internal sealed record Fault(string Name, Func<Scene, Task> RunAsync)
{
    /// <summary>
    /// The longest time that writes may stop when this is the only fault of a cluster that can spare a node, as
    /// docs/explanation/guarantees.md states it. Null when they may stop until the fault ends.
    /// </summary>
    public TimeSpan? Outage { get; init; }

    /// <summary>True when it destroys stored state. A run has one such fault at most.</summary>
    public bool DestroysState { get; init; }

    /// <summary>True when its guarantee holds only without other faults.</summary>
    public bool OnlyAlone { get; init; }

    /// <summary>How often a drill draws it. It is high for a fault that matters in few configurations.</summary>
    public int Weight { get; init; } = 1;

    public Func<ClusterSetup, bool> Applies { get; init; } = _ => true;
}

/// <summary>One occurrence of a fault.</summary>
/// <param name="IsAlone">True when the cluster was healthy before, and no other fault comes until it is healthy again.</param>
/// <param name="HoldAsync">Returns when the fault is to end.</param>
internal sealed record Scene(SimulatedCluster Cluster, Node Victim, Snapshots Snapshots, bool IsAlone, Func<Task> HoldAsync)
{
    public World World => Cluster.World;

    public Dice Dice => World.Dice;

    public IEnumerable<Node> Others => Cluster.Nodes.Where(n => n != Victim);

    public SimulatedProcess.Wait WaitAsync(TimeSpan least, TimeSpan most) => World.Outside.After(Dice.Spread(least, most));

    /// <summary>Returns within a few milliseconds of the condition coming true, or after a minute.</summary>
    public async Task UntilAsync(Func<bool> condition)
    {
        for (var end = World.Now + Seconds(60); !condition() && World.Now < end;)
        {
            await World.Outside.After(Ms(3));
        }
    }

    public async Task DuringAsync(Action begin, Action end)
    {
        begin();
        await HoldAsync();
        end();
    }
}
