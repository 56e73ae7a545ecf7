using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Faults of hosts and of agents.</summary>
internal static class HostFaults
{
    /// <summary>leader.ttl, and the time for an election and a promotion.</summary>
    public static readonly TimeSpan LeaseAndElection = Seconds(15);

    public static IEnumerable<Fault> All =>
    [
        new("host-lost", scene => WhileOffAsync(scene.Victim, scene.HoldAsync)) { Outage = LeaseAndElection },
        new("host-frozen", scene => scene.DuringAsync(scene.Victim.Host.Freeze, scene.Victim.Host.Thaw)) { Outage = LeaseAndElection },
        new("power-cut", scene => PowerCutAsync(scene, () => { })),
        new("agent-killed", scene => scene.DuringAsync(() => scene.Victim.Agent?.Process.Kill(), scene.Victim.StartAgent)),
        new("agent-restarted", RestartAgentAsync) { Outage = Seconds(3) },
        new("agent-frozen", scene => OfAgentAsync(scene, agent => agent.Freeze(), agent => agent.Thaw())),
        new("agent-slow", scene => OfAgentAsync(scene, a => a.Lateness = scene.Dice.Spread(Ms(50), Seconds(3)), a => a.Lateness = Ms(1))),
    ];

    /// <summary>Does nothing to a host that another fault has switched off.</summary>
    public static async Task WhileOffAsync(Node node, Func<Task> meanwhile)
    {
        if (node.Host.IsOn)
        {
            node.Host.World.Trace?.Write(node.Name, "off");
            node.Host.PowerOff();
            await meanwhile();
            node.Host.World.Trace?.Write(node.Name, "boots");
            node.Boot();
        }
    }

    /// <summary>All hosts go off within seconds of each other, and boot in any order.</summary>
    /// <param name="whileVictimIsOff">Runs right after the victim has gone off.</param>
    public static Task PowerCutAsync(Scene scene, Action whileVictimIsOff) => Task.WhenAll(scene.Cluster.Nodes.Select(async node =>
    {
        await scene.WaitAsync(Ms(1), Seconds(6));
        await WhileOffAsync(node, async () =>
        {
            if (node == scene.Victim)
            {
                whileVictimIsOff();
            }

            await scene.WaitAsync(Seconds(8), Seconds(20));
        });
    }));

    private static async Task RestartAgentAsync(Scene scene)
    {
        scene.Victim.Agent?.Process.Kill();
        await scene.WaitAsync(Ms(10), Seconds(2));
        scene.Victim.StartAgent();
    }

    private static Task OfAgentAsync(Scene scene, Action<SimulatedProcess> begin, Action<SimulatedProcess> end) =>
        scene.Victim.Agent?.Process is { } agent ? scene.DuringAsync(() => begin(agent), () => end(agent)) : Task.CompletedTask;
}
