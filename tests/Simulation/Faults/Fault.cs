using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Oracles;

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

    /// <summary>The shorter limit for a primary that has a standby lease; null if it is the same.</summary>
    public TimeSpan? OutageWithStandbyLease { get; init; }

    /// <summary>True when it affects only its victim, so that the other nodes must cope with it for any length of time.</summary>
    public bool IsLocal { get; init; }

    /// <summary>Whether the primary must keep running when this is the only fault, even if the primary is the victim.</summary>
    public Func<ClusterSetup, bool> SparesPrimary { get; init; } = _ => false;

    /// <summary>True when it destroys stored state. The cluster recovers before the next such fault.</summary>
    public bool DestroysState { get; init; }

    /// <summary>True for a major upgrade. A run has either upgrades or a fault that destroys state.</summary>
    public bool ChangesVersion { get; init; }

    /// <summary>True when its guarantee holds only without other faults.</summary>
    public bool OnlyAlone { get; init; }

    /// <summary>How often a drill draws it. It is high for a fault that matters in few configurations.</summary>
    public int Weight { get; init; } = 1;

    public Func<ClusterSetup, bool> Applies { get; init; } = _ => true;

    /// <summary>Several faults in a fixed order, in a healthy cluster. The victim is the primary.</summary>
    public static Fault Sequence(string name, Func<Scene, Task> run) =>
        new(name, scene => run(scene with { Victim = scene.Cluster.Primary! })) { OnlyAlone = true, Weight = 2 };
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

    /// <summary>Fails the run if the primary does not survive the fault.</summary>
    public async Task SparingPrimaryAsync(Func<Task> fault)
    {
        var postmaster = Cluster.Primary!.Server.Postmaster!;
        await fault();
        await WaitAsync(Seconds(10), Seconds(11));
        if (!await World.UntilAsync(() => Cluster.Primary?.Server.Postmaster == postmaster, Seconds(5)))
        {
            World.Fail($"{Violation.NeedlessStop}: the healthy primary {postmaster.Server.Name} was stopped");
        }
    }

    /// <summary>
    /// Requires success only in a drill, because the operation may fail beside other faults. A scripted scenario is not a drill by default,
    /// and uses <see cref="RequireSuccess"/>.
    /// </summary>
    public void ExpectSuccess(string operation, OperationOutcome? outcome)
    {
        if (IsAlone)
        {
            RequireSuccess(operation, outcome);
        }
    }

    public void RequireSuccess(string operation, OperationOutcome? outcome)
    {
        if (outcome != OperationOutcome.Succeeded)
        {
            World.Fail($"{operation} without faults has ended as {outcome?.ToString() ?? "refused"}");
        }
    }
}
