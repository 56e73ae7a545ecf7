using System.Globalization;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Runs PostgreSQL's programs to create, rewind or reinitialize a data directory. They outlive a killed agent, so each is marked with an
/// environment variable, and the next agent kills them before it changes the directory.
/// </summary>
internal sealed class RejoinTools(string node, string dataDirectory, string binDirectory, OsAccount? owner, TimeProvider time)
{
    private const string Mark = "PGCLUSTER_REJOIN";
    private const int QuotedLines = 8;
    private static readonly TimeSpan KillPoll = TimeSpan.FromMilliseconds(5);

    // For a program that changes nothing. Other loops run it during a rejoin, which must not kill it as a leftover.
    private static readonly Dictionary<string, string?> Unmarked = new() { [Mark] = null };

    /// <summary>Runs a program without a timeout.</summary>
    /// <exception cref="PgClusterException">The program failed. The message includes its last lines.</exception>
    internal async Task<string> RunAsync(
        string program, IReadOnlyList<string> arguments, IReadOnlyDictionary<string, string?> environment,
        CancellationToken cancellationToken, string? input = null, Func<string, bool>? takeErrorLine = null)
    {
        var command = new ProgramCommand(Path.Combine(binDirectory, program), arguments)
        {
            Account = owner,
            WorkingDirectory = "/",
            Input = input,
            TakeErrorLine = takeErrorLine,
            Environment = new Dictionary<string, string?>(environment)
            {
                [Mark] = environment.GetValueOrDefault(Mark, dataDirectory),
                ["LC_ALL"] = "C",
            },
        };
        var result = await ProgramRunner.RunAsync(command, Timeout.InfiniteTimeSpan, time, cancellationToken);
        if (result.ExitCode == 0)
        {
            return result.Output;
        }

        var lines = $"{result.Output}\n{result.Error}".Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        throw new PgClusterException(
            Reason.PostgresUnavailable,
            string.Create(
                CultureInfo.InvariantCulture,
                $"'{program}' failed on {node} with exit code {result.ExitCode}:\n{string.Join('\n', lines.TakeLast(QuotedLines))}"))
        {
            Target = node,
        };
    }

    /// <summary>Runs pg_basebackup or pg_rewind. An error does not quote their progress lines.</summary>
    internal Task CopyAsync(
        string program, IReadOnlyList<string> arguments, IReadOnlyDictionary<string, string?> environment, Action<CopyProgress>? progress,
        CancellationToken cancellationToken) =>
        RunAsync(program, [.. arguments, "--progress"], environment, cancellationToken, takeErrorLine: line =>
        {
            // "  1024/23456 kB (4%), 0/1 tablespace" or "  1024/23456 kB (4%) copied".
            if (line.TrimStart().Split(' ') is not [var sizes, "kB", ..] || sizes.Split('/') is not [var first, var second]
                || !long.TryParse(first, CultureInfo.InvariantCulture, out var done)
                || !long.TryParse(second, CultureInfo.InvariantCulture, out var total))
            {
                return false;
            }

            progress?.Invoke(new CopyProgress(done * 1024, total * 1024));
            return true;
        });

    /// <summary>Whether the server can get WAL from an archive.</summary>
    /// <param name="configuration">The arguments of postgres that name a configuration file outside the data directory.</param>
    internal async Task<bool> HasRestoreCommandAsync(IReadOnlyList<string> configuration, CancellationToken cancellationToken) =>
        (await ReadSettingAsync("restore_command", configuration, cancellationToken)).Length > 0;

    /// <summary>A setting as the server would start with it.</summary>
    /// <param name="configuration">See <see cref="HasRestoreCommandAsync"/>.</param>
    internal async Task<string> ReadSettingAsync(string name, IReadOnlyList<string> configuration, CancellationToken cancellationToken) =>
        (await RunAsync("postgres", ["-D", dataDirectory, .. configuration, "-C", name], Unmarked, cancellationToken)).Trim();

    /// <summary>Kills the programs that a previous agent left running on this data directory.</summary>
    internal Task EndLeftoversAsync(CancellationToken cancellationToken) => KillMarkedAsync(Mark, dataDirectory, time, cancellationToken);

    /// <summary>Kills every process that has this environment variable with this value.</summary>
    internal static async Task KillMarkedAsync(string variable, string value, TimeProvider time, CancellationToken cancellationToken)
    {
        while (ProcessStat.AllPids().Where(pid => ProcessStat.HasEnvironment(pid, variable, value))
            .Select(ProcessIdentity.Find).OfType<ProcessIdentity>().ToList() is { Count: > 0 } left)
        {
            foreach (var process in left)
            {
                process.Signal(UnixSignal.Kill);
            }

            await Task.Delay(KillPoll, time, cancellationToken);
        }
    }
}
