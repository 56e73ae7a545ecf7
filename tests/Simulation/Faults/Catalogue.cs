using PgCluster.Tests.Simulation.Sites;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>The faults that random seeds draw from.</summary>
internal static class Catalogue
{
    public static IReadOnlyList<Fault> All { get; } =
    [
        .. HostFaults.All, .. NetworkFaults.All, .. ServerFaults.All, .. StorageFaults.All, .. OperatorActions.All, .. Maintenance.All,
        .. FaultSequences.All, .. ReplicationSequences.All, .. LeaseSequences.All, .. MajorUpgrades.All, .. ManualInterventions.All,
    ];

    /// <summary>The scripted sequences are left out, because they take every standby for a candidate.</summary>
    public static IReadOnlyList<Fault> WithSites { get; } =
    [
        .. HostFaults.All, .. NetworkFaults.All, .. ServerFaults.All, .. StorageFaults.All, .. OperatorActions.All, .. Maintenance.All,
        .. MajorUpgrades.All, .. SiteFaults.All, .. LostStoreFaults.All,
    ];

    public static Fault Named(string name) => All.First(fault => fault.Name == name);

    /// <summary>Lets the victim have a fault while the action runs.</summary>
    public static Task WhileAsync(this Scene scene, string fault, Func<Task> meanwhile) =>
        Named(fault).RunAsync(scene with { HoldAsync = meanwhile });
}
