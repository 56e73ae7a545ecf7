using System.Diagnostics;
using System.Globalization;
using PgCluster.Adapters.Process;
using PgCluster.Playground.Hosts;

namespace PgCluster.Bench.Faults;

/// <summary>Faults of the primary's PostgreSQL while its host and its agent keep running.</summary>
internal static class ServerFaults
{
    public static IReadOnlyList<Fault> All { get; } =
    [
        new("server-hang", "SIGSTOP of the primary's postmaster and all its children, then CONT", HangAsync)
        {
            Freezes = true, LongestGap = TimeSpan.FromSeconds(45),
        },
        new("backend-kill", "kill -9 of one backend of the primary, whose recovery is slow", KillBackendAsync)
        {
            Freezes = true, LongestGap = TimeSpan.FromSeconds(45),
        },
        new("slow-recovery", "crash of the primary with a slow recovery, while no standby can be promoted", RecoverSlowlyAsync)
        {
            Freezes = true, StopsWrites = true, LongestGap = TimeSpan.FromSeconds(45),
        },
    ];

    private static async Task HangAsync(FaultScene scene)
    {
        // The postmaster first, so that it starts no more children.
        scene.Cluster.Postmaster(scene.Primary).Signal(UnixSignal.Stop);
        var processes = Postgres(scene.PrimaryHost, "");
        processes.ForEach(process => process.Signal(UnixSignal.Stop));
        scene.Done($"stopped {processes.Count} PostgreSQL processes of {scene.Primary}");
        await scene.HoldAsync();
        scene.Done($"continued the {processes.Count(process => process.Signal(UnixSignal.Continue))} that still exist");
    }

    private static async Task KillBackendAsync(FaultScene scene)
    {
        await WriteRedoAsync(scene);
        var postmaster = scene.Cluster.Postmaster(scene.Primary);
        Postgres(scene.PrimaryHost, scene.Cluster.Application.Address + "(")[0].Signal(UnixSignal.Kill);
        scene.Done($"killed a backend of {scene.Primary}");

        // A quick recovery in place would hide whether the agent ever gives up on one.
        if (await FindStartupAsync(scene, () => postmaster.IsRunning) is { } startup)
        {
            await ThrottleAsync(scene, startup);
        }
    }

    private static async Task RecoverSlowlyAsync(FaultScene scene)
    {
        await WriteRedoAsync(scene);
        var agents = scene.StandbyHosts.Select(host => scene.Cluster.Agent(host.Name)).ToList();
        await Task.WhenAll(agents.Select(agent => agent.StopAsync(scene.Token)));
        scene.Cluster.Postmaster(scene.Primary).Signal(UnixSignal.Kill);
        scene.Done($"stopped the agents of the standbys, and killed the postmaster of {scene.Primary}");
        if (await FindStartupAsync(scene, () => true) is { } startup)
        {
            var postmaster = scene.Cluster.Postmaster(scene.Primary);
            await ThrottleAsync(scene, startup);

            // After an abort the postmaster exits a moment later than its children.
            await Task.Delay(TimeSpan.FromSeconds(2), scene.Token);
            if (!postmaster.IsRunning)
            {
                scene.Broke($"the recovery of {scene.Primary} was aborted, although no standby could be promoted");
            }
        }
        else
        {
            scene.Broke($"{scene.Primary} was not restarted, although no standby could be promoted");
        }

        foreach (var agent in agents)
        {
            await agent.StartAsync(scene.Token);
        }

        scene.Done("started the agents of the standbys");
    }

    /// <summary>Gives a crash recovery about 60 MB of WAL to replay.</summary>
    private static async Task WriteRedoAsync(FaultScene scene)
    {
        await scene.QueryAsync(scene.Primary, "checkpoint");
        await scene.QueryAsync(scene.Primary, "create table fault_redo as select generate_series(1, 1000000); drop table fault_redo");
    }

    /// <summary>The primary's startup process, as soon as it exists; null when none has appeared.</summary>
    private static async Task<ProcessIdentity?> FindStartupAsync(FaultScene scene, Func<bool> isExpected)
    {
        var began = Stopwatch.GetTimestamp();
        while (isExpected() && Stopwatch.GetElapsedTime(began) < scene.Hold)
        {
            if (Postgres(scene.PrimaryHost, ": startup") is [var startup, ..])
            {
                return startup;
            }

            await Task.Delay(10, scene.Token);
        }

        return null;
    }

    /// <summary>Lets the startup process run for a moment every second, as on a slow disk. Returns when it has exited.</summary>
    private static async Task ThrottleAsync(FaultScene scene, ProcessIdentity startup)
    {
        var began = Stopwatch.GetTimestamp();
        scene.Done("the recovery has begun");
        while (Stopwatch.GetElapsedTime(began) < scene.Hold && startup.Signal(UnixSignal.Stop))
        {
            await Task.Delay(TimeSpan.FromSeconds(1), scene.Token);
            startup.Signal(UnixSignal.Continue);
            await Task.Delay(1, scene.Token);
        }

        await startup.WaitForExitAsync(TimeProvider.System, scene.Token);
        scene.Done("the startup process has exited");
    }

    /// <summary>The PostgreSQL processes of a host whose title contains a text.</summary>
    private static List<ProcessIdentity> Postgres(NamespaceHost host, string title) =>
        [
            .. host.Processes.Where(
                p => ProcessStat.Read(p.Pid)?.Command == "postgres" && TitleOf(p).Contains(title, StringComparison.Ordinal))
        ];

    private static string TitleOf(ProcessIdentity process)
    {
        try
        {
            return File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{process.Pid}/cmdline"));
        }
        catch (IOException)
        {
            return "";
        }
    }
}
