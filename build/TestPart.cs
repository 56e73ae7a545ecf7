namespace PgCluster.Build;

/// <summary>A part of --all. The parts run one after another, and each has its own verdict.</summary>
/// <param name="Areas">The areas whose integration tests and Pester files it runs.</param>
sealed record TestPart(string Name, params string[] Areas)
{
    /// <summary>A part that takes longer fails, and must be split.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(25);

    /// <summary>Also has the unit tests of all areas.</summary>
    public static readonly TestPart Rules = new("rules", "Simulation");

    /// <summary>The tests of all areas with the trait Lease=short.</summary>
    public static readonly TestPart ShortLeases = new("short-leases");

    public static readonly TestPart Bench = new("bench");

    static readonly TestPart[] All =
    [
        Rules,
        new("planted-bugs", "PlantedBugs"),
        new("adapters", "Etcd", "Grpc", "Handoff", "Leadership", "Measurement", "PgBouncer", "Playground", "Postgres"),
        new("failover", "Failover"),
        new("fencing", "Dependencies", "Fencing"),
        new("maintenance", "Applications", "Maintenance", "Operations"),
        ShortLeases,
        new("topology", "Membership", "Topology"),
        new("roles", "Roles"),
        new("backups", "Backups"),
        new("upgraded-backups", "UpgradedBackups"),
        new("recoveries", "Recoveries"),
        new("restores", "Restores"),
        new("settings", "Access", "Settings"),
        new("logins", "Logins"),
        new("rollouts", "Rollouts"),
        new("monitoring", "Health", "Logs", "Notifications", "Pictures"),
        new("moves", "Switchover"),
        new("interrupted-moves", "InterruptedMoves"),
        new("upgrades", "Upgrade"),
        new("major-upgrade", "MajorUpgrade"),
        new("upgrade-rollbacks", "UpgradeRollbacks"),
        new("interrupted-upgrades", "InterruptedUpgrades"),
        new("upgrade-outages", "UpgradeOutages"),
        new("patroni", "Patroni"),
        new("together", "Together"),
        new("module", "Commands", "Module"),
        new("pipelines", "Pipelines"),
        new("on-call", "OnCall"),
        new("windows", "Windows"),
        new("install", "Install"),
        new("hosts", "Hosts"),
        new("existing-hosts", "ExistingHosts"),
        new("ageing", "Ageing"),
        new("host-upgrade", "HostUpgrade"),
        new("host-major-upgrade", "HostMajorUpgrade"),
        new("adopted-major-upgrade", "AdoptedMajorUpgrade"),
        new("disasters", "Disasters"),
        new("interrupted-hosts", "InterruptedHosts"),
        new("interrupted-updates", "InterruptedUpdates"),
        new("privileges", "Privileges"),
        new("pacemaker", "Pacemaker"),
        Bench,
    ];

    /// <summary>The parts with these names; all parts if there is no name.</summary>
    /// <param name="areas">The areas that have integration tests or Pester files.</param>
    /// <exception cref="BuildException">A name is unknown, or an area is in no part.</exception>
    public static IReadOnlyList<TestPart> Select(IReadOnlyList<string> names, IEnumerable<string> areas) =>
        areas.Except(All.SelectMany(part => part.Areas)).FirstOrDefault() is { } area
            ? throw new BuildException($"the area {area} is in no part of --all; add it to build/TestPart.cs")
            : names.Count == 0 ? All : [.. names.Select(Named).Distinct()];

    static TestPart Named(string name) => Array.Find(All, part => part.Name == name)
        ?? throw new BuildException($"--all has no part '{name}'; the parts are {string.Join(", ", All.Select(part => part.Name))}");
}
