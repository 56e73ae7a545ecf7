namespace PgCluster.Build;

/// <summary>What the tests of a directory need. Each key is a directory, and also applies to the directories below it.</summary>
static class TestNeeds
{
    public const string Hosts = "tests/Pester/Hosts";
    public const string Tour = "tests/Pester/Tour";
    public const string Simulation = "tests/Integration/Simulation";

    const string PlantedBugs = "tests/Integration/PlantedBugs";
    const string Equipment = $"{Hosts}/Equipment";
    const string EarlierReleases = $"{Hosts}/EarlierReleases";
    const string PreviousRelease = "2728c652";

    static readonly string[] DaemonUpgrades = ["tests/Integration/Daemons", "tests/Pester/Daemons"];

    static readonly string[] MajorUpgrades =
        ["tests/Integration/MajorUpgrade", "tests/Integration/Backups/UpgradedBackups", "tests/Pester/MajorUpgrade"];

    static readonly string[] WithNextVersionInSoak =
        [$"{Hosts}/Sites", $"{Hosts}/Together", $"{Hosts}/Patroni", $"{Hosts}/Company", $"{Hosts}/Release", $"{Hosts}/Version19"];

    static readonly string[] WithDebianPackage = [Hosts, "tests/Pester/Packaging", TestDirectories.Bench];

    // Six hosts load the machine like two clusters.
    static readonly string[] Alone = [$"{Hosts}/Sites", TestDirectories.Bench];

    static readonly string[] Simulated = [Simulation, PlantedBugs];

    // These start no agent, and so need not wait for its compiler.
    static readonly string[] WithoutAgent =
    [
        TestDirectories.Unit,
        "tests/Integration/Grpc",
        "tests/Integration/Handoff",
        "tests/Integration/Postgres",
        "tests/Integration/Store/Etcd",
        .. Simulated,
        "tests/Pester/Cmdlets/Conventions",
        "tests/Pester/Cmdlets/Help",
    ];

    static readonly (string Name, string[] Directories)[] Resources =
    [
        ("the playground named demo", ["tests/Pester/Cmdlets/Examples", "tests/Pester/Maintenance"]),
        (
            "the network of a playground's hosts",
            ["tests/Integration/Playground", "tests/Integration/Pacemaker", "tests/Pester/Pacemaker", "tests/Pester/Patroni"]
        ),
    ];

    // Each script keeps its result outside the checkout. The tests call it again to find that result.
    static readonly Preparation[] Preparations =
    [
        new($"{Equipment}/image.sh bookworm", [Hosts]),
        new($"{Equipment}/image.sh trixie", [$"{Hosts}/Privileges"]),
        new($"{Equipment}/next-version.sh", [$"{Hosts}/MajorUpgrade"]),
        new($"{Equipment}/next-version.sh", WithNextVersionInSoak, IsOnlyForSoak: true),
        new("build/postgres-versions.sh 15 17 18", [.. MajorUpgrades, .. DaemonUpgrades]),
        new($"build/released.sh agent {PreviousRelease}", DaemonUpgrades),
        new($"build/released.sh module {PreviousRelease}", [EarlierReleases]),
        new("build/released.sh agent ea5a2a7", DaemonUpgrades, IsOnlyForSoak: true),
        new("build/released.sh agent d8fa9a2", DaemonUpgrades, IsOnlyForSoak: true),
        new("build/released.sh agent e5e80ba9", DaemonUpgrades, IsOnlyForSoak: true),
        new("build/released.sh agent 16071dfe", DaemonUpgrades, IsOnlyForSoak: true),
        new("build/released.sh package d8fa9a2", [$"{Hosts}/ExistingHosts"], IsOnlyForSoak: true),
        new("build/released.sh module e5e80ba9", [EarlierReleases], IsOnlyForSoak: true),
        new("build/released.sh module 16071dfe", [EarlierReleases], IsOnlyForSoak: true),
    ];

    /// <summary>Every directory that this class names.</summary>
    public static IEnumerable<string> Keys =>
    [
        Tour,
        .. WithDebianPackage,
        .. Alone,
        .. WithoutAgent,
        .. Resources.SelectMany(resource => resource.Directories),
        .. Preparations.SelectMany(preparation => preparation.Directories),
    ];

    public static bool NeedsDebianPackage(string directory) => IsInAny(directory, WithDebianPackage);

    public static bool NeedsAgent(string directory) => !IsInAny(directory, WithoutAgent);

    /// <inheritdoc cref="TestJob.IsAlone"/>
    public static bool RunsAlone(string directory) => IsInAny(directory, Alone);

    /// <summary>True if the tests run the simulator, which computes at the lowest priority.</summary>
    public static bool IsSimulated(string directory) => IsInAny(directory, Simulated);

    /// <inheritdoc cref="TestJob.Resource"/>
    public static string? ResourceOf(string directory) =>
        Resources.Where(resource => IsInAny(directory, resource.Directories)).Select(resource => resource.Name).FirstOrDefault();

    /// <summary>The scripts, with their arguments, that prepare host images, server versions and earlier releases.</summary>
    public static IEnumerable<string> PreparationsOf(IReadOnlyCollection<string> directories, bool isSoak) => Preparations
        .Where(preparation => isSoak || !preparation.IsOnlyForSoak)
        .Where(preparation => directories.Any(directory => IsInAny(directory, preparation.Directories)))
        .Select(preparation => preparation.Command)
        .Distinct();

    static bool IsInAny(string directory, string[] keys) => Array.Exists(keys, key => TestDirectories.IsIn(directory, key));

    sealed record Preparation(string Command, string[] Directories, bool IsOnlyForSoak = false);
}
