namespace PgCluster.Build;

/// <summary>
/// Which tests belong to which part of the product. An area is a folder of tests/Unit or tests/Integration, or the subject of Pester files.
/// A folder of src/ has the area of its own name, and those that are listed here for it.
/// </summary>
static class TestAreas
{
    public const string Bench = "Bench";
    public const string Simulation = "Simulation";
    public const string Tour = "Tour";

    /// <summary>The areas that install the Debian package on the test hosts.</summary>
    public static readonly string[] OnHosts =
    [
        "Install", "Hosts", "ExistingHosts", "Ageing", "HostUpgrade", "Disasters", "InterruptedHosts", "InterruptedUpdates", "Privileges",
        "HostMajorUpgrade", "AdoptedMajorUpgrade", "HostApplications",
    ];

    public static readonly string[] MajorUpgrades = ["MajorUpgrade", "UpgradeRollbacks", "InterruptedUpgrades", "UpgradeOutages"];

    public static readonly string[] Simulated = [Simulation, "PlantedBugs"];

    // The longest beginning of a file's path counts.
    static readonly Dictionary<string, string[]> Listed = new(StringComparer.Ordinal)
    {
        ["module/"] = ["Module"],
        ["docs/reference/cmdlets/"] = ["Module"],
        ["docs/how-to/backups.md"] = ["Hosts", "ExistingHosts", "Install"],
        ["docs/how-to/restore.md"] = ["Hosts", "ExistingHosts", "Install"],
        ["docs/tutorial/first-cluster.md"] = ["Hosts", "ExistingHosts", "Install"],
        ["docs/how-to/configure.md"] = ["Hosts", "ExistingHosts", "Install"],
        ["docs/how-to/major-upgrade.md"] = ["MajorUpgrade"],
        ["examples/"] = ["Module", "Pipelines", "Failover"],
        ["packaging/"] = ["Hosts", "ExistingHosts", "Install"],
        ["packaging/monitoring/"] = ["Pictures"],
        ["protos/"] = ["Grpc", "Failover", "Upgrade"],
        ["src/PgCluster.Adapters/"] = ["Failover"],
        ["src/PgCluster.Adapters/Backups/"] = ["Backups", "Recoveries", "Restores"],
        ["src/PgCluster.Adapters/Certificates/"] = ["Access", "Grpc"],
        ["src/PgCluster.Adapters/Guard/"] = ["Leadership"],
        ["src/PgCluster.Adapters/Hosts/"] = ["Hosts", "ExistingHosts", "Install"],
        ["src/PgCluster.Adapters/Peers/"] = ["Failover"],
        ["src/PgCluster.Adapters/Postgres/Configuration/"] = ["Settings"],
        ["src/PgCluster.Adapters/Process/"] = ["Process", "Postgres", "Leadership"],
        ["src/PgCluster.Agent/"] = ["Failover", "Upgrade"],
        ["src/PgCluster.Agent/Commands/"] = ["Commands", "Failover"],
        ["src/PgCluster.Client/"] = ["Client", "Failover"],
        ["src/PgCluster.Hosts/"] = OnHosts,
        ["src/PgCluster.Cmdlets/"] = ["Module", "Pipelines"],
        ["src/PgCluster.Core/Operations/"] = ["Operations", "Failover", "Switchover", "InterruptedMoves"],
        ["src/PgCluster.Core/Postgres/"] = ["Postgres", "Switchover"],
        ["src/PgCluster.Core/Process/"] = ["Process", "Postgres"],
        ["src/PgCluster.Engine/Agent/"] = ["Nodes", "Failover"],
        ["src/PgCluster.Engine/Agent/Backups/"] = ["Backups", "Recoveries", "Restores"],
        ["src/PgCluster.Engine/Agent/Leadership/"] = ["Leadership", "Election", "Nodes", "Failover", "Fencing"],
        ["src/PgCluster.Engine/Agent/Replication/"] = ["Synchronous", "Roles", "Rejoin", "Nodes"],
        ["src/PgCluster.Engine/Agent/Settings/"] = ["Settings", "Rollouts"],
        ["src/PgCluster.Engine/Configuration/"] = ["Configuration", "Failover"],
        ["src/PgCluster.Engine/Events/"] = ["Events", "Health"],
        ["src/PgCluster.Engine/Events/Notifications/"] = ["Notifications"],
        ["src/PgCluster.Engine/Health/"] = ["Health", "Topology"],
        ["src/PgCluster.Engine/Native/"] = ["Failover", "Health", "Maintenance"],
        ["src/PgCluster.Engine/Operations/"] = ["Operations", "Topology", "Failover"],
        ["src/PgCluster.Engine/Operations/Backups/"] = ["Backups", "Recoveries", "Restores"],
        ["src/PgCluster.Engine/Operations/Checks/"] = ["Health", "Access", "Archive", "Synchronous", "Readiness", "OnCall"],
        ["src/PgCluster.Engine/Operations/Activity/"] = ["Health", "OnCall"],
        ["src/PgCluster.Engine/Operations/Daemons/"] = ["Daemons", "Upgrade"],
        ["src/PgCluster.Engine/Operations/Failover/"] = ["Failover"],
        ["src/PgCluster.Engine/Operations/Maintenance/"] = ["Maintenance", "Restart", "Rejoin", "Failover"],
        ["src/PgCluster.Engine/Operations/Membership/"] = ["Membership"],
        ["src/PgCluster.Engine/Operations/Moves/"] = ["Switchover", "InterruptedMoves"],
        ["src/PgCluster.Engine/Operations/Settings/"] = ["Settings", "Rollouts"],
        ["src/PgCluster.Engine/Operations/MajorUpgrade/"] = MajorUpgrades,
        ["src/PgCluster.Engine/Agent/MajorUpgrade/"] = MajorUpgrades,
        ["src/PgCluster.Engine/Rules/MajorUpgrade/"] = MajorUpgrades,
        ["src/PgCluster.Engine/State/MajorUpgrade/"] = MajorUpgrades,
        ["src/PgCluster.Adapters/Postgres/MajorUpgrade/"] = MajorUpgrades,
        ["src/PgCluster.Engine/Pacemaker/"] = ["Pacemaker"],
        ["src/PgCluster.Engine/Patroni/"] = ["Patroni"],
        ["src/PgCluster.Engine/Pooling/"] = ["Pooling", "PgBouncer"],
        ["src/PgCluster.Engine/Ports/"] = ["Postgres", "PgBouncer", "Failover"],
        ["src/PgCluster.Engine/Rules/"] = ["Nodes", "Failover", "Restart", "Membership", "Measurement", "Topology"],
        ["src/PgCluster.Adapters/Postgres/Serving/"] = ["Serving"],
        ["src/PgCluster.Engine/Agent/Serving/"] = ["Serving"],
        ["src/PgCluster.Engine/Rules/Serving/"] = ["Serving"],
        ["src/PgCluster.Engine/State/Serving/"] = ["Serving"],
        ["src/PgCluster.Engine/Rules/Access/"] = ["Access", "Logins", "Settings"],
        ["src/PgCluster.Engine/Rules/Archive/"] = ["Archive", "Postgres", "Failover"],
        ["src/PgCluster.Engine/Rules/Backups/"] = ["Backups", "Recoveries", "Restores"],
        ["src/PgCluster.Engine/Rules/Leadership/"] = ["Leadership", "Election", "Failover", "Fencing"],
        ["src/PgCluster.Engine/Rules/Poolers/"] = ["Pooling", "PgBouncer", "Switchover"],
        ["src/PgCluster.Engine/Rules/Rejoin/"] = ["Rejoin", "Postgres"],
        ["src/PgCluster.Engine/Rules/Roles/"] = ["Roles"],
        ["src/PgCluster.Engine/Rules/Settings/"] = ["Settings"],
        ["src/PgCluster.Engine/Rules/Synchronous/"] = ["Synchronous", "Roles"],
        ["src/PgCluster.Engine/State/"] = ["Etcd", "Nodes", "Maintenance", "Failover"],
        ["src/PgCluster.Engine/State/Backups/"] = ["Backups", "Recoveries", "Restores"],
        ["src/PgCluster.Engine/State/Leadership/"] = ["Leadership", "Failover"],
        ["src/PgCluster.Engine/State/Membership/"] = ["Membership"],
        ["src/PgCluster.Engine/State/Nodes/"] = ["Nodes", "Postgres", "Failover"],
        ["src/PgCluster.Engine/State/Pacemaker/"] = ["Pacemaker"],
        ["src/PgCluster.Engine/State/Poolers/"] = ["Pooling", "PgBouncer", "Switchover"],
        ["src/PgCluster.Engine/State/Settings/"] = ["Settings", "Rollouts"],
        ["src/PgCluster.Engine/State/Store/"] = ["Etcd"],
        ["src/PgCluster.Handoff/"] = ["Handoff", "Upgrade"],
        ["src/PgCluster.Model/"] = ["Model", "Module"],
        ["src/PgCluster.Playground/"] = ["Playground"],
        ["src/PgCluster.Playground/Pacemaker/"] = ["Playground", "Pacemaker"],
        ["src/PgCluster.Switchover/"] = ["Switchover", "InterruptedMoves"],
        ["src/PgCluster.Switchover/Nodes/"] = ["Switchover", "InterruptedMoves"],
        ["tests/Simulation/"] = ["Simulation"],
    };

    // Subject of each Pester file, and whether the quick run has it.
    static readonly Dictionary<string, (string Area, bool IsQuick)> Pester = new(StringComparer.Ordinal)
    {
        ["Ageing"] = ("Ageing", false),
        ["AsyncCmdlet"] = ("Module", true),
        ["Backups"] = ("Backups", false),
        ["Certificates"] = ("Access", true),
        ["Cluster"] = ("Operations", true),
        ["Cmdlets"] = ("Module", true),
        ["Conventions"] = ("Module", true),
        ["Daemons"] = ("Upgrade", false),
        ["Debian"] = ("Install", false),
        ["Disasters"] = ("Disasters", false),
        ["HostApplications"] = ("HostApplications", false),
        ["Examples"] = ("Module", false),
        ["ExistingHosts"] = ("ExistingHosts", false),
        ["Help"] = ("Module", true),
        ["HostMajorUpgrade"] = ("HostMajorUpgrade", false),
        ["AdoptedMajorUpgrade"] = ("AdoptedMajorUpgrade", false),
        ["HostEvents"] = ("Hosts", false),
        ["Hosts"] = ("Hosts", false),
        ["HostUpgrade"] = ("HostUpgrade", false),
        ["Install"] = ("Install", true),
        ["InterruptedHosts"] = ("InterruptedHosts", false),
        ["InterruptedUpdates"] = ("InterruptedUpdates", false),
        ["LoadContext"] = ("Module", true),
        ["MajorUpgrade"] = ("MajorUpgrade", false),
        ["ManualSetup"] = ("Install", false),
        ["Membership"] = ("Membership", false),
        ["Module"] = ("Module", true),
        ["NewCluster"] = ("Membership", false),
        ["Pacemaker"] = ("Pacemaker", false),
        ["Patroni"] = ("Patroni", false),
        ["Pictures"] = ("Pictures", false),
        ["Pipelines"] = ("Pipelines", false),
        ["Privileges"] = ("Privileges", false),
        ["Queries"] = ("OnCall", false),
        ["Remedies"] = ("OnCall", false),
        ["RoleLoop"] = ("Roles", false),
        ["Roles"] = ("Roles", true),
        ["Settings"] = ("Settings", false),
        ["Surface"] = ("Module", true),
        ["Runbook"] = ("Maintenance", false),
        ["Switchover"] = ("Switchover", false),
        ["Targets"] = ("Module", false),
        ["Tour"] = (Tour, false),
        ["Upkeep"] = ("Maintenance", false),
        ["Watching"] = ("Health", false),
        ["Windows"] = ("Windows", false),
    };

    /// <summary>The folders of tests/Integration that start no agent, and so need not wait for its compiler.</summary>
    public static IReadOnlyList<string> WithoutAgent { get; } = ["Etcd", "Grpc", "Handoff", "PlantedBugs", "Postgres", "Simulation"];

    /// <summary>The same of a Pester file.</summary>
    public static bool IsWithoutAgent(string file) => Path.GetFileName(file).Split('.')[0] is "AsyncCmdlet" or "Conventions" or "Help";

    /// <inheritdoc cref="TestJob.Resource"/>
    public static string? ResourceOf(string job) => job switch
    {
        "Examples.Tests" or "Runbook.Tests" => "the playground named demo",
        "Playground" or "Patroni.Tests" or "Pacemaker" or "Pacemaker.Tests" => "the network of a playground's hosts",
        _ => null,
    };

    /// <summary>The <see cref="TestJob.Sources"/> of an area's integration tests.</summary>
    public static string[] SourcesOf(string area) =>
    [
        $"tests/Integration/{area}/", "tests/Integration/Fixtures/", "tests/Integration/Integration.csproj", "tests/Integration/xunit",
        "bench/Shared/", "tests/Unit/Support/FakeTimeProvider.cs", "tests/HandoffDaemon/",
        .. Simulated.Contains(area) ? ["tests/Simulation/"] : Array.Empty<string>(),
    ];

    /// <summary>The area of a Pester file and whether the quick run has it; one that is not listed is a mistake.</summary>
    public static (string Area, bool IsQuick) OfPester(string file)
    {
        var name = Path.GetFileName(file).Split('.')[0];
        return Pester.TryGetValue(name, out var found)
            ? found
            : throw new BuildException($"{file} has no area: add '{name}' to build/Tests/TestAreas.cs");
    }

    /// <summary>The patterns for the namespaces of an area. The name of one area can be a prefix of another's.</summary>
    public static string[] Namespaces(string project, string area) =>
        [$"PgCluster.Tests.{project}.{area}", $"PgCluster.Tests.{project}.{area}.*"];

    /// <summary>All areas there are.</summary>
    public static IReadOnlyCollection<string> All(string tests) => In(tests, "Unit", "Integration");

    /// <summary>The areas of these test projects and of the Pester files.</summary>
    /// <param name="tests">The folder tests/.</param>
    public static IReadOnlyCollection<string> In(string tests, params string[] projects) =>
    [
        .. projects.SelectMany(p => Directory.EnumerateDirectories(Path.Combine(tests, p)))
            .Select(d => Path.GetFileName(d)!)
            .Except(["Fixtures", "Support", "bin", "obj"])
            .Concat(Pester.Values.Select(p => p.Area)).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal),
    ];

    /// <summary>The areas that a change of a file touches.</summary>
    /// <param name="file">Its path from the repository's root, with forward slashes.</param>
    /// <param name="all">All areas there are.</param>
    public static IEnumerable<string> Of(string file, IReadOnlyCollection<string> all)
    {
        if (file.StartsWith("tests/Pester/", StringComparison.Ordinal))
        {
            return file.EndsWith(".Tests.ps1", StringComparison.Ordinal) ? [OfPester(file).Area]
                : file.StartsWith("tests/Pester/Hosts/", StringComparison.Ordinal) ? OnHosts
                : ["Module"];
        }

        var listed = Listed.Keys.Where(k => file.StartsWith(k, StringComparison.Ordinal)).MaxBy(k => k.Length);
        var folder = file.Split('/') is [_, _, var third, _, ..] && all.Contains(third) ? third : null;

        // A folder of its own name is nearer to the file than an entry for the whole project.
        return listed is not null && (folder is null || listed.Count(c => c == '/') > 2) ? Listed[listed]
            : folder is not null ? [folder]
            : [];
    }
}
