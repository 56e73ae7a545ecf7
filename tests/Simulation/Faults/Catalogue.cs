namespace PgCluster.Tests.Simulation.Faults;

/// <summary>The faults that random seeds draw from.</summary>
internal static class Catalogue
{
    public static IReadOnlyList<Fault> All { get; } =
    [
        .. HostFaults.All, .. NetworkFaults.All, .. ServerFaults.All, .. StorageFaults.All, .. OperatorActions.All, .. Maintenance.All,
        .. FaultSequences.All, .. ReplicationSequences.All, .. LeaseSequences.All, .. MajorUpgrades.All, .. ManualInterventions.All,
    ];

    public static Fault Named(string name) => All.First(fault => fault.Name == name);

    /// <summary>Lets the victim have a fault while the action runs.</summary>
    public static Task WhileAsync(this Scene scene, string fault, Func<Task> meanwhile) =>
        Named(fault).RunAsync(scene with { HoldAsync = meanwhile });
}
