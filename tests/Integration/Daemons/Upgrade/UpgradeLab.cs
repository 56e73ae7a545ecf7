using System.Text.Json;
using PgCluster.Tests.Integration.Failover;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Upgrade;

/// <summary>A cluster whose daemons can be followed by others.</summary>
public class UpgradeLab : ClusterLab
{
    private const int Accepts = 5022;
    private const int StoppedAccepting = 5023;

    private readonly string _directory = Path.Combine(Path.GetTempPath(), "pgcluster-" + Guid.NewGuid().ToString("N")[..8]);

    /// <summary>How long streams go on in a process that was followed.</summary>
    public static TimeSpan DrainTimeout { get; } = TimeSpan.FromSeconds(5);

    protected override Dictionary<string, string> Settings =>
        new() { ["agent.handoff_directory"] = _directory, ["agent.drain_timeout"] = "5s" };

    /// <summary>Where a daemon of the cluster finds the one before it.</summary>
    public string DirectoryOf(string daemon) => Path.Combine(_directory, Config.Name, daemon);

    public string LogTail(string daemon) =>
        string.Join('\n', File.ReadLines(Info.Processes.Single(p => p.Name == daemon).LogFile).TakeLast(60));

    /// <summary>Starts a program that takes the work of a running daemon over; null for the program that the lab was made with.</summary>
    public async Task ReplaceAsync(string daemon, string? program)
    {
        var before = Process(daemon);
        await StartAgainAsync(daemon, program: program);
        await Poll.UntilAsync($"the {daemon} before has ended", () => !before.IsRunning);
        Assert.True(Process(daemon).IsRunning, $"{daemon} has not followed");
        await WaitUntilSoundAsync();
    }

    /// <summary>For how long nobody accepted at each upgrade of an agent, as the two processes have logged it.</summary>
    public IReadOnlyList<TimeSpan> Gaps(string name)
    {
        List<TimeSpan> gaps = [];
        DateTimeOffset? stopped = null;
        foreach (var line in File.ReadLines(Info.Processes.Single(p => p.Name == name).LogFile)
            .Where(line => line.Contains("accepting connections", StringComparison.OrdinalIgnoreCase)))
        {
            var entry = JsonElement.Parse(line);
            var at = entry.GetProperty("Timestamp").GetDateTimeOffset();
            switch (entry.GetProperty("EventId").GetInt32())
            {
                case StoppedAccepting:
                    stopped = at;
                    break;
                case Accepts when stopped is { } since:
                    gaps.Add(at - since);
                    stopped = null;
                    break;
            }
        }

        return gaps;
    }

    public override async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        await base.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }
}
