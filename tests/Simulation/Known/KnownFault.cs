using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;

namespace PgCluster.Tests.Simulation.Known;

/// <summary>A fault of the product that is not fixed yet. Its scenario must fail, so the fix has to remove it from the list.</summary>
/// <param name="Violations">The properties that it can violate.</param>
/// <param name="IsCause">Whether its cause is present in the state in which a run has failed.</param>
internal sealed record KnownFault(Regression Scenario, string[] Violations, Func<SimulatedCluster, bool> IsCause)
{
    public string Name => Scenario.Fault.Name;

    public bool Explains(string failure, SimulatedCluster cluster) => Violations.Contains(failure.Split(':')[0]) && IsCause(cluster);
}
