using System.Diagnostics;
using PgCluster.Client;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Bench.Layouts;

/// <summary>A playground, and the measurements on it.</summary>
internal sealed class Layout(PlaygroundInfo playground, CancellationToken token) : IAsyncDisposable
{
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(2);

    private readonly ClusterConnection _cluster = ClusterConnection.Open(playground.ConfigFile);

    public static async Task<Layout> CreateAsync(PlaygroundOptions options, CancellationToken token)
    {
        string[] intervals = options.Backup ? ["backup.full_interval", "backup.incremental_interval", "backup.test_interval"] : [];
        var unscheduled = options with
        {
            Name = $"bench{Environment.ProcessId}-{options.Name}",
            AgentExecutable = TestAgent.Path,
            Settings = intervals.ToDictionary(option => option, _ => "0s"),

            // Nine nodes on two slow cores need more than the default.
            ReadyTimeout = TimeSpan.FromMinutes(5),
        };
        var layout = new Layout(await new PlaygroundManager().CreateAsync(unscheduled, null, token), token);

        // The first backup creates the stanza, without which archive_command fails.
        await (options.Backup ? layout._cluster.Backups.BackUpAsync(BackupType.Full, null, token) : Task.CompletedTask);
        return layout;
    }

    public async Task AddDatabasesAsync(int count)
    {
        var primary = (await _cluster.GetClusterAsync(token)).Primary;
        var statements = Enumerable.Range(0, count).Select(n => FormattableString.Invariant($"--command=CREATE DATABASE db{n}"));
        await ProgramRunner.RunCheckedAsync(
            new(
                Path.Combine(PostgresBinaries.Find(null), "psql"),
                ["-Xq", "-v", "ON_ERROR_STOP=1", .. statements, playground.Servers.Single(server => server.Name == primary).Uri])
            {
                Environment = new Dictionary<string, string?> { ["PGPASSFILE"] = playground.PasswordFile },
            },
            Reason.PlaygroundFailed, TimeSpan.FromHours(1), TimeProvider.System, token);
    }

    /// <summary>Returns the processor time of the busiest agent, in percent of a core.</summary>
    public async Task<double> MeasureIdleAgentsAsync(TimeSpan length)
    {
        await Task.Delay(Settling, token);
        int[] agents = [.. playground.Processes.Where(p => p.Name.StartsWith("agent-pg", StringComparison.Ordinal)).Select(p => p.Pid)];
        TimeSpan[] before = [.. agents.Select(ProcessorTimeOf)];
        await Task.Delay(length, token);
        return agents.Zip(before).Max(agent => (ProcessorTimeOf(agent.First) - agent.Second) / length * 100);
    }

    /// <summary>Returns the milliseconds of a dry run.</summary>
    public async Task<double> MeasurePlanAsync()
    {
        var clock = Stopwatch.StartNew();
        await PlanAsync();
        return clock.Elapsed.TotalMilliseconds;
    }

    /// <summary>Returns the write gap of sixteen writers, in milliseconds.</summary>
    public async Task<double> MeasureFailoverAsync()
    {
        await using var writers = await WriteGapMeter.StartAsync(new() { Uri = playground.ClientUri, Writers = 16 }, token);
        IOperation failover;
        do
        {
            await Task.Delay(Settling, token);
        }
        while ((failover = await PlanAsync()).Plan.Refusal is not null);

        var report = await failover.RunAsync(null, token);
        return await writers.StopAsync(token) is { ClientErrors: 0, LostCommits: 0 } written && report.Outcome == OperationOutcome.Succeeded
            ? written.WriteGapMs
            : throw new InvalidOperationException($"the failover failed, or a writer noticed it: {report.Error}");
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await new PlaygroundManager().RemoveAsync(playground.Name, null, CancellationToken.None);
    }

    private static TimeSpan ProcessorTimeOf(int pid)
    {
        using var process = Process.GetProcessById(pid);
        return process.TotalProcessorTime;
    }

    private async Task<IOperation> PlanAsync() => await _cluster.PrepareAsync(new FailoverRequest(), token);
}
