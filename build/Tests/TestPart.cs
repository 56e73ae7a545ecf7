namespace PgCluster.Build;

/// <summary>A name by which jobs of --all and --soak are selected or left out.</summary>
/// <param name="Areas">The areas whose integration tests and Pester files it runs.</param>
sealed record TestPart(string Name, params string[] Areas)
{
    /// <summary>Also has the unit tests of all areas.</summary>
    public static readonly TestPart Rules = new("rules", TestAreas.Simulation);

    /// <summary>The tests of all areas with the trait Lease=short.</summary>
    public static readonly TestPart ShortLeases = new("short-leases");

    public static readonly TestPart Bench = new("bench", TestAreas.Bench);

    /// <summary>In the order of the queue: roughly the longest first, so that both slots stay busy until the end.</summary>
    public static readonly TestPart[] All =
    [
        new("failover", "Failover"),
        new("hosts", "Hosts"),
        new("ageing", "Ageing"),
        new("disasters", "Disasters"),
        new("interrupted-hosts", "InterruptedHosts"),
        new("interrupted-updates", "InterruptedUpdates"),
        new("host-upgrade", "HostUpgrade"),
        new("existing-hosts", "ExistingHosts"),
        new("host-major-upgrade", "HostMajorUpgrade"),
        new("adopted-major-upgrade", "AdoptedMajorUpgrade"),
        new("privileges", "Privileges"),
        new("fencing", "Dependencies", "Fencing"),
        new("backups", "Backups"),
        new("restores", "Restores"),
        new("recoveries", "Recoveries"),
        new("interrupted-moves", "InterruptedMoves"),
        new("upgrades", "Upgrade"),
        new("moves", "Switchover"),
        new("planted-bugs", "PlantedBugs"),
        Rules,
        new("together", "Together"),
        new("maintenance", "Applications", "Maintenance", "Operations"),
        new("module", "Commands", "Module"),
        new("adapters", "Etcd", "Grpc", "Handoff", "Leadership", "Measurement", "PgBouncer", "Playground", "Postgres"),
        new("topology", "Membership", "Topology"),
        new("roles", "Roles"),
        new("upgraded-backups", "UpgradedBackups"),
        new("settings", "Access", "Settings"),
        new("logins", "Logins"),
        new("rollouts", "Rollouts"),
        new("monitoring", "Health", "Logs", "Notifications", "Pictures"),
        new("major-upgrade", "MajorUpgrade"),
        new("upgrade-rollbacks", "UpgradeRollbacks"),
        new("interrupted-upgrades", "InterruptedUpgrades"),
        new("upgrade-outages", "UpgradeOutages"),
        new("patroni", "Patroni"),
        new("tour", TestAreas.Tour),
        new("pipelines", "Pipelines"),
        new("on-call", "OnCall"),
        new("windows", "Windows"),
        new("install", "Install"),
        ShortLeases,
        new("pacemaker", "Pacemaker"),
        Bench,
    ];

    /// <summary>The named parts, or all if none is named, without those that follow --except.</summary>
    /// <exception cref="BuildException">A name is unknown.</exception>
    public static IReadOnlyList<TestPart> Select(string[] words)
    {
        TestPart[] named = [.. words.TakeWhile(word => word != "--except").Select(Named)];
        return [.. (named.Length == 0 ? All : named).Except(words.Skip(named.Length + 1).Select(Named))];
    }

    public static TestPart Of(TestJob job) => job.Name.EndsWith(ShortLeases.Name, StringComparison.Ordinal) ? ShortLeases : Of(job.Area);

    public static TestPart Of(string area) => Array.Find(All, part => part.Areas.Contains(area))
        ?? throw new BuildException($"the area {area} is in no part; add it to build/Tests/TestPart.cs");

    static TestPart Named(string name) => Array.Find(All, part => part.Name == name)
        ?? throw new BuildException($"there is no part '{name}'; the parts are {string.Join(", ", All.Select(part => part.Name))}");
}
