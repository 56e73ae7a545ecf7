using System.Diagnostics;
using PgCluster.Client;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Bench.MajorUpgrade;

/// <summary>In seconds: the write gap, pg_upgrade alone, and the pause that the plan and the rehearsal expected.</summary>
internal sealed record UpgradeTimes(double Gap, double Alone, double Estimated, double Rehearsed);

/// <summary>Upgrades a new three-node cluster with TLS, and a copy of its primary with pg_upgrade alone.</summary>
internal sealed class UpgradeRound(PlaygroundInfo playground, string versions, CancellationToken token)
{
    private const string Prepare = """
        psql -Xq -v ON_ERROR_STOP=1 -d app <<SQL
        SELECT format('CREATE TABLE t%s (id int PRIMARY KEY, n bigint); INSERT INTO t%1\$s SELECT g, g FROM generate_series(1, $2) g', t)
        FROM generate_series(1, $1) t \gexec
        VACUUM ANALYZE;
        SQL
        "$OLD"/pg_basebackup -D old -c fast
        echo 'local all all trust' > old/pg_hba.conf
        "$OLD"/postgres --single -D old postgres < /dev/null
        "$NEW"/initdb -D new -U postgres -E UTF8
        sync
        """;

    public static async Task<UpgradeTimes> RunAsync(int tables, int rows, CancellationToken token)
    {
        var versions = await ExecuteAsync(new("bash", [Path.Combine(AppContext.BaseDirectory, "postgres-versions.sh"), "15", "18"]), token);
        var options = new PlaygroundOptions
        {
            Name = $"bench{Environment.ProcessId}", AgentExecutable = TestAgent.Path, Tls = true,
            Settings = new Dictionary<string, string> { ["postgres.bin_directory"] = $"{versions.Trim()}/15/bin" },
        };
        var playground = await new PlaygroundManager().CreateAsync(options, null, token);
        try
        {
            return await new UpgradeRound(playground, versions.Trim(), token).MeasureAsync(tables, rows);
        }
        finally
        {
            await new PlaygroundManager().RemoveAsync(options.Name, null, CancellationToken.None);
        }
    }

    private static Task<string> ExecuteAsync(ProgramCommand command, CancellationToken token) =>
        ProgramRunner.RunCheckedAsync(command, Reason.PlaygroundFailed, TimeSpan.FromMinutes(30), TimeProvider.System, token);

    private static async Task<OperationReport> SucceedAsync(IOperation operation, CancellationToken token) =>
        await operation.RunAsync(null, token) is var report && report.Error is null ? report
            : throw new InvalidOperationException(report.Error);

    private async Task<UpgradeTimes> MeasureAsync(int tables, int rows)
    {
        await ShellAsync(Prepare, $"{tables}", $"{rows}");
        var alone = Stopwatch.StartNew();
        await ShellAsync("""env -u PGHOST -u PGPORT "$NEW"/pg_upgrade --link -j "$(nproc)" -b "$OLD" -d old -D new""");
        alone.Stop();

        await using var cluster = ClusterConnection.Open(playground.ConfigFile);
        var rehearsal = await SucceedAsync(
            await cluster.PrepareAsync(new MajorUpgradeRequest { To = 18, RehearseOnly = true }, null, token), token);
        var upgrade = await cluster.PrepareAsync(new MajorUpgradeRequest { To = 18, SkipRehearsal = true }, null, token);
        await using var writers = await WriteGapMeter.StartAsync(
            new()
            {
                Uri = playground.ClientUri, Writers = 16, PauseBetweenCommits = TimeSpan.FromMilliseconds(50),
                StatementTimeout = TimeSpan.FromMinutes(5),
            },
            token);
        var report = await SucceedAsync(upgrade, token);
        var seen = await writers.StopAsync(token);
        Console.Error.WriteLine($"{tables} tables: {string.Join(", ", report.Steps.Select(s => $"{s.Name} {s.ElapsedSeconds:0.00}"))}");
        return seen is { ClientErrors: 0, LostCommits: 0, DoubledCommits: 0 }
            ? new(seen.WriteGapMs / 1000, alone.Elapsed.TotalSeconds, upgrade.Details.ExpectedPauseSeconds,
                rehearsal.Upgrade!.ExpectedPauseSeconds)
            : throw new InvalidOperationException($"the writers saw errors, or lost commits: {seen}");
    }

    private Task<string> ShellAsync(string script, params string[] arguments)
    {
        var home = Path.Combine(playground.Path, playground.Servers[0].Name);
        var environment = new Dictionary<string, string?>
        {
            ["OLD"] = $"{versions}/15/bin", ["NEW"] = $"{versions}/18/bin", ["PGPASSFILE"] = playground.PasswordFile,
            ["PGHOST"] = "127.0.0.1", ["PGPORT"] = $"{new Uri(playground.Servers[0].Uri).Port}", ["PGUSER"] = "postgres",
        };
        return ExecuteAsync(
            new("sh", ["-ec", script, "sh", .. arguments])
            { Account = OsAccount.ToActAs(home), WorkingDirectory = home, Environment = environment },
            token);
    }
}
