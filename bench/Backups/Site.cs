using System.Diagnostics;
using PgCluster.Client;
using PgCluster.Engine.Cluster;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Bench.Backups;

/// <summary>A playground without a backup schedule, and the measured operations of PgCluster on it.</summary>
internal sealed class Site(PlaygroundInfo playground) : IAsyncDisposable
{
    private const string Actor = "bench";

    private static readonly OsAccount? Owner = OsAccount.IsRoot ? OsAccount.Find("postgres") : null;

    private readonly ClusterConnection _cluster = ClusterConnection.Open(playground.ConfigFile);

    public PlaygroundInfo Playground => playground;

    public static async Task<Site> CreateAsync(string name, CancellationToken cancellationToken)
    {
        string[] intervals = ["backup.full_interval", "backup.incremental_interval", "backup.test_interval"];
        var options = new PlaygroundOptions
        {
            Name = $"bench{Environment.ProcessId}-{name}",
            AgentExecutable = TestAgent.Path,
            Backup = true,
            Settings = intervals.ToDictionary(option => option, _ => "0s"),
        };
        var site = new Site(await new PlaygroundManager().CreateAsync(options, null, cancellationToken));

        // The first backup creates the stanza, without which archive_command fails.
        await site.BackUpAsync(cancellationToken);
        return site;
    }

    public async Task<PlaygroundServer> FindPrimaryAsync(CancellationToken cancellationToken)
    {
        var primary = (await _cluster.GetClusterAsync(cancellationToken)).Primary;
        return playground.Servers.Single(server => server.Name == primary);
    }

    public async Task<int> FindPrimaryAgentAsync(CancellationToken cancellationToken)
    {
        var primary = await FindPrimaryAsync(cancellationToken);
        return playground.Processes.Single(process => process.Name == "agent-" + primary.Name).Pid;
    }

    /// <summary>Creates pgbench's tables, and waits until the archive and the standbys have them.</summary>
    public async Task FillAsync(int scale, CancellationToken cancellationToken)
    {
        var primary = await FindPrimaryAsync(cancellationToken);
        await RunAsync(Binary("pgbench"), ["-i", "-I", "dtGvp", $"--scale={scale}", primary.Uri], cancellationToken);
        await MarkTargetAsync(cancellationToken);
        await WaitForAsync(primary.Uri, "SELECT bool_and(replay_lsn = sent_lsn) FROM pg_stat_replication", cancellationToken);
        foreach (var server in playground.Servers)
        {
            await QueryAsync(server.Uri, "CHECKPOINT", cancellationToken);
        }
    }

    /// <summary>Returns a WAL position that is in the archive.</summary>
    public async Task<string> MarkTargetAsync(CancellationToken cancellationToken)
    {
        var uri = (await FindPrimaryAsync(cancellationToken)).Uri;
        var position = await QueryAsync(uri, "SELECT pg_logical_emit_message(true, 'bench', '')", cancellationToken);
        await QueryAsync(uri, "SELECT pg_switch_wal()", cancellationToken);
        await WaitForAsync(uri, "SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'", cancellationToken);
        return position;
    }

    /// <summary>Returns the seconds of a full backup.</summary>
    public async Task<double> BackUpAsync(CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        await _cluster.Backups.BackUpAsync(BackupType.Full, null, cancellationToken);
        return clock.Elapsed.TotalSeconds;
    }

    /// <summary>Returns the seconds until a side server has reached the target, including the plan.</summary>
    public async Task<double> RestoreAsync(string target, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        var request = new RestoreRequest { To = target, SideServer = true, Actor = Actor };
        await SucceedAsync(await _cluster.PrepareAsync(request, null, cancellationToken), cancellationToken);
        var seconds = clock.Elapsed.TotalSeconds;
        await _cluster.Backups.CompleteRestoreAsync(cancellationToken);
        return seconds;
    }

    /// <summary>Returns the seconds for which a restore that replaces the cluster keeps a client from committing.</summary>
    public async Task<double> ReplaceAsync(CancellationToken cancellationToken)
    {
        await using var writer = await WriteGapMeter.StartAsync(
            new() { Uri = playground.ClientUri, Writers = 1, PauseBetweenCommits = TimeSpan.FromMilliseconds(50) }, cancellationToken);
        var request = new RestoreRequest { To = await MarkTargetAsync(cancellationToken), Actor = Actor };
        await SucceedAsync(await _cluster.PrepareAsync(request, null, cancellationToken), cancellationToken);
        await WaitForAsync(
            (await FindPrimaryAsync(cancellationToken)).Uri,
            $"SELECT count(*) = {playground.Servers.Count - 1} FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn > '0/0'",
            cancellationToken);
        var report = await writer.StopAsync(cancellationToken);

        // The backup that follows a restore must not run beside the next measurement.
        while ((await _cluster.Backups.ListAsync(cancellationToken)) is var list && list.Backups[^1].Timeline < list.Ranges[^1].Timeline)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), cancellationToken);
        }

        await _cluster.Backups.CompleteRestoreAsync(cancellationToken);
        return report.WriteGapMs / 1000;
    }

    /// <summary>Extends the archive of timeline 1 with placeholders, after which no restore is possible.</summary>
    public async Task GrowArchiveAsync(ulong segments, CancellationToken cancellationToken)
    {
        const ulong SegmentBytes = 16 << 20;
        var archive = Directory.GetDirectories(Path.Combine(playground.Path, "backups", "archive", playground.Name)).Single();
        var last = Directory.EnumerateFiles(archive, "*.zst", SearchOption.AllDirectories)
            .Max(file => WalSegment.Parse(Path.GetFileName(file).Split('-')[0], SegmentBytes)?.Number ?? 0);
        for (var number = last + 1; number < segments; number++)
        {
            var name = WalSegment.Name(1, number, SegmentBytes);
            var directory = Directory.CreateDirectory(Path.Combine(archive, name[..16])).FullName;
            Owner?.Own(directory);
            await File.WriteAllBytesAsync(Path.Combine(directory, $"{name}-{new string('0', 40)}.zst"), new byte[600], cancellationToken);
        }

        // Only the first listing reads every directory.
        await ListAsync(cancellationToken);
    }

    /// <summary>Returns the seconds in which the leader lists the repository.</summary>
    public async Task<double> ListAsync(CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        await _cluster.Backups.ListAsync(cancellationToken);
        return clock.Elapsed.TotalSeconds;
    }

    public async Task WaitForAsync(string uri, string condition, CancellationToken cancellationToken)
    {
        while (await QueryAsync(uri, condition, cancellationToken) != "t")
        {
            await Task.Delay(50, cancellationToken);
        }
    }

    /// <summary>Runs a program as the servers' user, with the playground's passwords.</summary>
    public Task<string> RunAsync(string program, string[] arguments, CancellationToken cancellationToken) => ProgramRunner.RunCheckedAsync(
        new ProgramCommand(program, arguments)
        {
            Account = Owner,
            WorkingDirectory = "/",
            Environment = new Dictionary<string, string?> { ["PGHOST"] = "127.0.0.1", ["PGPASSFILE"] = playground.PasswordFile },
        },
        Reason.PlaygroundFailed, TimeSpan.FromHours(1), TimeProvider.System, cancellationToken);

    public static string Binary(string program) => Path.Combine(PostgresBinaries.Find(null), program);

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await new PlaygroundManager().RemoveAsync(playground.Name, null, CancellationToken.None);
    }

    private async Task<string> QueryAsync(string uri, string sql, CancellationToken cancellationToken) =>
        (await RunAsync(Binary("psql"), ["-XAt", "-c", sql, uri], cancellationToken)).Trim();

    private static async Task<OperationReport> SucceedAsync(PlannedRestore operation, CancellationToken cancellationToken) =>
        await operation.RunAsync(null, cancellationToken) is var report && report.Outcome == OperationOutcome.Succeeded
            ? report
            : throw new InvalidOperationException($"the {report.Kind} failed: {report.Error}");
}
