using PgCluster.Tests.Simulation.Faults;
using PgCluster.Tests.Simulation.Known;

namespace PgCluster.Tests.Simulation;

/// <summary>What one seed has come to.</summary>
/// <param name="Failure">Null when every property has held.</param>
/// <param name="Trace">Empty unless a trace was asked for.</param>
internal sealed record RunResult(Scenario Scenario, string? Failure, TimeSpan Length, ulong Fingerprint, IReadOnlyList<string> Trace)
{
    /// <summary>The known fault that has caused the failure; null for none.</summary>
    public KnownFault? Known { get; init; }

    public static RunResult Of(long seed, bool traces, Regression? regression = null)
    {
        var world = new World(seed, traces);
        var scenario = new Scenario(world, seed, regression);
        KnownFault? known = null;
        world.Failed += why => known = KnownFaults.All.FirstOrDefault(fault => fault.Explains(why, scenario.Cluster));
        world.Scheduler.Run(scenario.RunAsync);
        var failure = Timer.ActiveCount > 0 ? "a timer runs on the system clock: take it from TimeProvider" : world.Scheduler.Failure;
        return new(scenario, failure, world.Now, world.Scheduler.Fingerprint, world.Trace?.Lines ?? []) { Known = known };
    }
}
