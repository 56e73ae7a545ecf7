using System.Diagnostics;
using static System.FormattableString;

namespace PgCluster.Bench.Networks;

/// <summary>The systemd hosts of tests/Pester/Hosts/Equipment/bed.sh, connected through a <see cref="Networks.Switch"/>.</summary>
internal sealed class Bed(CancellationToken token)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    /// <summary>The benchmark's output directory is artifacts/bin/Networks/release.</summary>
    public static string Repository { get; } = Path.GetFullPath(Path.Combine(AppContext.BaseDirectory, "../../../.."));

    /// <summary>The directory with the hosts' disks; null outside the namespaces of the hosts.</summary>
    public static string? Root => Environment.GetEnvironmentVariable("BED");

    public Switch Switch { get; } = new();

    public CancellationToken Token => token;

    public static int PortOf(string host) => host[^1] - '0';

    public static string AddressOf(string host) => Invariant($"10.0.0.1{PortOf(host)}");

    /// <summary>Runs this program again on the workstation, and returns its exit code.</summary>
    public static async Task<int> EnterAsync(string[] arguments)
    {
        var folder = Directory.CreateTempSubdirectory("pgcluster-networks-");
        string[] self = Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet"
            ? [Environment.ProcessPath!, Environment.GetCommandLineArgs()[0]]
            : [Environment.ProcessPath!];
        var script = $"{Repository}/tests/Pester/Hosts/Equipment/bed.sh";
        var start = new ProcessStartInfo("bash", [script, folder.FullName, .. self, .. arguments]);

        // Debian 13 has Patroni 4.
        start.Environment.TryAdd("BED_RELEASE", "trixie");
        using var process = Process.Start(start)!;
        await process.WaitForExitAsync();
        folder.Delete();
        return process.ExitCode;
    }

    public async Task ConnectAsync()
    {
        for (var port = 0; port < Switch.Ports; port++)
        {
            var bridge = port == 0 ? "br0" : Invariant($"br-pg0{port}");
            await (port == 0 ? Task.CompletedTask : RunAsync("ip", "link", "add", bridge, "up", "type", "bridge", "forward_delay", "0"));
            await RunAsync("ip", "link", "set", Switch.DeviceOf(port), "txqueuelen", "20000", "master", bridge, "up");
        }

        Switch.Start();
    }

    public Task<string> RunAsync(string program, params string[] arguments) =>
        ProgramRunner.RunCheckedAsync(new(program, arguments), Reason.PlaygroundFailed, Timeout, TimeProvider.System, token);

    /// <summary>This cannot wait for the end of the run, because the hosts are reachable only through this process's switch.</summary>
    public async Task PrintJournalsAsync() => BenchOutput.Progress(await RunAsync("bed", "journals"));

    /// <exception cref="TimeoutException">The condition is still false after five minutes.</exception>
    public async Task UntilAsync(string what, Func<Task<bool>> condition)
    {
        for (var clock = Stopwatch.StartNew(); !await condition();)
        {
            await Task.Delay(clock.Elapsed < Timeout / 2 ? 500 : throw new TimeoutException($"timed out waiting until {what}"), token);
        }
    }

    /// <summary>Waits a second first, because the login starts services that would compete with the failover.</summary>
    public Task CrashAsync(string host, string dataDirectory) =>
        RunAsync("ssh", host, $"sleep 1; kill -9 $(head -n 1 {dataDirectory}/postmaster.pid)");

    /// <summary>Stops the processes and the network of a host, as a live migration does.</summary>
    public async Task FreezeAsync(string host, TimeSpan length)
    {
        var control = $"{Environment.GetEnvironmentVariable("BED_CGROUP")}/{host}/cgroup.freeze";
        Switch.Cut(PortOf(host));
        await File.WriteAllTextAsync(control, "1", token);
        await Task.Delay(length, token);
        Switch.Cut();
        await File.WriteAllTextAsync(control, "0", token);
    }

    public async Task IsolateAsync(IEnumerable<string> hosts, TimeSpan length)
    {
        Switch.Cut([.. hosts.Select(PortOf)]);
        await Task.Delay(length, token);
        Switch.Cut();
    }
}
