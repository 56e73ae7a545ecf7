using System.Collections.Concurrent;

namespace PgCluster.Build;

/// <summary>What the jobs of a run need: the packed module, the agent, host images and earlier releases.</summary>
sealed class TestEquipment(Repository repository, TestSelection selection, TextWriter log)
{
    const string PreviousRelease = "2728c652";
    const string Hosts = "tests/Pester/Hosts";

    // Each script keeps its result outside the checkout. The tests call it again to find that result.
    static readonly (string Command, string[] Areas, bool IsForSoak)[] Preparations =
    [
        ($"{Hosts}/image.sh bookworm", TestAreas.OnHosts, false),
        ($"{Hosts}/image.sh trixie", ["Privileges"], false),
        ($"{Hosts}/next-version.sh", ["HostMajorUpgrade", "AdoptedMajorUpgrade"], false),
        ("build/postgres-versions.sh 15 17 18", [.. TestAreas.MajorUpgrades, "UpgradedBackups", "Upgrade"], false),
        ($"build/released.sh agent {PreviousRelease}", ["Upgrade"], false),
        ($"build/released.sh module {PreviousRelease}", ["HostUpgrade"], false),
        ("build/released.sh agent ea5a2a7", ["Upgrade"], true),
        ("build/released.sh agent d8fa9a2", ["Upgrade"], true),
        ("build/released.sh agent e5e80ba9", ["Upgrade"], true),
        ("build/released.sh agent 16071dfe", ["Upgrade"], true),
        ("build/released.sh package d8fa9a2", ["ExistingHosts"], true),
        ("build/released.sh module e5e80ba9", ["HostUpgrade"], true),
        ("build/released.sh module 16071dfe", ["HostUpgrade"], true),
    ];

    readonly ConcurrentDictionary<string, string> _variables = [];
    readonly Packer _packer = new(repository, log);

    public IReadOnlyDictionary<string, string> Variables => _variables;

    /// <summary>An agent that is compiled at run time needs about twice the processor time, and is slow in its first calls.</summary>
    public string AgentKind { get; private set; } = "no agent";

    /// <summary>Does the one-time work, so that it counts against no test's timeout. A failure is left for the tests to report.</summary>
    public async Task PrepareAsync(IReadOnlyList<TestJob> jobs, bool keepsLogs, CancellationToken cancellationToken)
    {
        if (Directory.CreateDirectory(repository.TestResult("logs")) is var logs && !keepsLogs)
        {
            logs.Delete(recursive: true);
        }

        var commands = Preparations.Where(one => one.Areas.Intersect(WholeAreas(jobs)).Any())
            .Where(one => !one.IsForSoak || selection.Depth == TestDepth.Soak).Select(one => one.Command)
            .Concat(selection.Servers is { } release ? [$"build/servers.sh {release} true"] : []);
        foreach (var words in commands.Select(command => command.Split(' ')))
        {
            log.WriteLine($"preparing: {string.Join(' ', words)}");
            using var output = new StringWriter();
            if (await Tool.RunAsync("bash", [repository.Path(words[0]), .. words[1..]], output, null, cancellationToken) != 0)
            {
                log.WriteLine(output);
            }
        }

        await _packer.PackCmdletsAsync(cancellationToken);
    }

    /// <summary>The tour and most areas do not wait for the native compiler. They use the native agent only if it is current.</summary>
    public async Task AddAgentAsync(IReadOnlyList<TestJob> jobs, CancellationToken cancellationToken)
    {
        var needsPackage = WholeAreas(jobs).Intersect([.. TestAreas.OnHosts, TestAreas.Bench]).Any();
        var compiles = needsPackage || jobs.Any(job => job.NeedsAgent && (job.IsAlone || selection.Depth is not null));
        var module = await _packer.AddAgentAsync(quickly: !compiles, cancellationToken);
        var native = await new NativeAgent(repository, log).FindAsync(cancellationToken);
        AgentKind = native is null ? "the agent as .NET assemblies" : "the native agent";
        if (native is not null)
        {
            _variables["PGCLUSTER_TEST_AGENT"] = native;
        }

        await (needsPackage ? _packer.AddDebianPackageAsync(cancellationToken) : Task.CompletedTask);
        if (!selection.IsOnlyTour)
        {
            ModulePackage.Write(module, repository.Packages);
        }
    }

    /// <summary>What a result depends on beside the repository's files.</summary>
    public Task<string> DescribeMachineAsync(CancellationToken cancellationToken) => Tool.ReadAsync(
        "bash",
        [
            "-c",
            """
            exec 2>&1
            PATH=$PATH:/usr/sbin
            for program in dotnet psql pgbouncer etcd; do $program --version; done
            pgbackrest version
            id -u
            env | grep -E '^(PGCLUSTER_TEST_|PROPERTY_SEED)' | sort
            """,
        ],
        log, cancellationToken);

    IEnumerable<string> WholeAreas(IReadOnlyList<TestJob> jobs) =>
        jobs.Select(job => job.Area).Where(area => selection.DepthOf(area) is TestDepth.All or TestDepth.Soak);
}
