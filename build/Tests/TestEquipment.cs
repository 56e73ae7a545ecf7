using System.Collections.Concurrent;

namespace PgCluster.Build;

/// <summary>What the jobs of a run need: the packed module, the agent, host images and earlier releases.</summary>
sealed class TestEquipment(Repository repository, TestSelection selection, TextWriter log)
{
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

        var commands = TestNeeds.PreparationsOf(BeyondQuick(jobs), isSoak: selection.Depth == TestDepth.Soak).ToList();
        if (selection.Servers is { } release)
        {
            commands.Add($"build/servers.sh {release} true");
        }

        // The calls of one script share its cache, and so follow each other. Different scripts run at the same time.
        var callsByScript = commands.Select(command => command.Split(' ')).GroupBy(words => words[0]);
        await Task.WhenAll(callsByScript.Select(calls => RunPreparationsAsync(calls, cancellationToken)));
        await _packer.PackCmdletsAsync(cancellationToken);
    }

    /// <summary>The tour and most directories do not wait for the native compiler. They use its agent if that is current.</summary>
    public async Task AddAgentAsync(IReadOnlyList<TestJob> jobs, CancellationToken cancellationToken)
    {
        var needsPackage = BeyondQuick(jobs).Exists(TestNeeds.NeedsDebianPackage);
        var compiles = needsPackage || jobs.Any(job => job.NeedsAgent && (job.IsAlone || selection.Depth is not null));
        var module = await _packer.AddAgentAsync(quickly: !compiles, cancellationToken);
        var native = await new NativeAgent(repository, log).FindAsync(cancellationToken);
        AgentKind = native is null ? "the agent as .NET assemblies" : "the native agent";
        if (native is not null)
        {
            _variables["PGCLUSTER_TEST_AGENT"] = native;
        }

        if (needsPackage)
        {
            await _packer.AddDebianPackageAsync(cancellationToken);
        }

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

    async Task RunPreparationsAsync(IEnumerable<string[]> calls, CancellationToken cancellationToken)
    {
        foreach (var words in calls)
        {
            log.WriteLine($"preparing: {string.Join(' ', words)}");
            using var output = new StringWriter();
            if (await Tool.RunAsync("bash", [repository.Path(words[0]), .. words[1..]], output, null, cancellationToken) != 0)
            {
                log.WriteLine(output);
            }
        }
    }

    /// <summary>The tour and the quick run need neither a preparation nor the Debian package.</summary>
    List<string> BeyondQuick(IReadOnlyList<TestJob> jobs) => [.. jobs.Select(job => job.Directory).Where(selection.IsBeyondQuick)];
}
