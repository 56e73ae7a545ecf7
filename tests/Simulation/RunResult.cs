using PgCluster.Tests.Simulation.Faults;

namespace PgCluster.Tests.Simulation;

/// <summary>What one seed has come to.</summary>
/// <param name="Failure">Null when every property has held.</param>
/// <param name="Trace">Empty unless a trace was asked for.</param>
internal sealed record RunResult(Scenario Scenario, string? Failure, TimeSpan Length, ulong Fingerprint, IReadOnlyList<string> Trace)
{
    public static RunResult Of(long seed, bool traces, Regression? regression = null)
    {
        var world = new World(seed, traces);
        var scenario = new Scenario(world, seed, regression);
        world.Scheduler.Run(scenario.RunAsync);
        var failure = Timer.ActiveCount > 0 ? "a timer runs on the system clock: take it from TimeProvider" : world.Scheduler.Failure;
        return new(scenario, failure, world.Now, world.Scheduler.Fingerprint, world.Trace?.Lines ?? []);
    }
}
