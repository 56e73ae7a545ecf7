using System.Globalization;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Configuration;

namespace PgCluster.Adapters.Backups;

/// <summary>Runs pgBackRest for the local server, as the server's user.</summary>
internal sealed partial class PgBackRest(ServerInstance server, BackupConfig config)
{
    /// <summary>Ends the archive_command and the restore_command that the agent has written, and may therefore change.</summary>
    internal const string OwnCommandMark = " # written by PgCluster";

    private const string Program = "pgbackrest";
    private const string ProcessMark = "PGCLUSTER_BACKUP";

    // pgBackRest reports a failed connection as a warning, and then only that it has found no primary.
    private const string FailedLogin = "unable to check pg";

    private static readonly TimeSpan QueryTimeout = TimeSpan.FromMinutes(5);

    private readonly PgBackRestConfig _file = new(server, config);

    internal static bool IsInstalled => PostgresBinaries.SearchPath().Any(directory => File.Exists(Path.Combine(directory, Program)));

    internal string Stanza => config.Stanza;

    internal bool HasGeneratedConfig => config.ConfigFile.Length == 0;

    internal string ArchiveCommand => $"{ShellCommand} archive-push %p{OwnCommandMark}";

    internal string RestoreCommand => $"{ShellCommand} archive-get %f \"%p\"{OwnCommandMark}";

    private string ShellCommand => $"{Program} --config={Quote(_file.File)} --stanza={config.Stanza}";

    /// <summary>The restore_command of a server in another directory.</summary>
    internal string RestoreCommandIn(string directory) =>
        $"{ShellCommand} --pg1-path={Quote(directory)} --no-archive-async --log-level-console=off archive-get %f \"%p\"";

    /// <summary>Writes the configuration, and verifies that the program is installed.</summary>
    internal Task VerifyAsync(CancellationToken cancellationToken) =>
        RunAsync(new ProgramCommand(Program, ["version"]), QueryTimeout, cancellationToken);

    /// <summary>Runs a short command, and returns its output.</summary>
    /// <param name="takeLine">Receives the output line by line instead.</param>
    internal Task<string> QueryAsync(
        IReadOnlyList<string> arguments, CancellationToken cancellationToken, Action<string>? takeLine = null) =>
        RunAsync(
            Command(arguments, "warn") with
            {
                TakeOutputLine = takeLine is null ? null : line =>
                {
                    takeLine(line);
                    return true;
                },
            },
            QueryTimeout, cancellationToken);

    /// <summary>Runs a backup or a restore without a timeout.</summary>
    /// <param name="task">Identifies the process for <see cref="KillLeftoversAsync"/>.</param>
    /// <param name="progress">Receives the percentage of copied bytes.</param>
    internal async Task CopyAsync(string task, IReadOnlyList<string> arguments, Action<int> progress, CancellationToken cancellationToken)
    {
        await KillLeftoversAsync(task, cancellationToken);
        var command = Command([string.Create(CultureInfo.InvariantCulture, $"--process-max={config.Processes}"), .. arguments], "detail");
        await RunAsync(
            command with
            {
                Environment = new Dictionary<string, string?>(command.Environment) { [ProcessMark] = task },
                Niceness = Math.Max(0, -(Process.ProcessStat.Read(Environment.ProcessId)?.Niceness ?? 0)),
                TakeErrorLine = line =>
                {
                    if (Percentage().Match(line) is { Success: true } match)
                    {
                        progress(int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture));
                    }

                    // There is a line for each file, and a warning may be repeated for each.
                    return line.Split(':', 2)[0].Split(' ')[^1] is "DETAIL" or "INFO" or "WARN"
                        && !line.Contains(FailedLogin, StringComparison.Ordinal);
                },
            },
            Timeout.InfiniteTimeSpan, cancellationToken);
    }

    /// <summary>pgBackRest outlives an agent that is killed.</summary>
    internal Task KillLeftoversAsync(string task, CancellationToken cancellationToken) =>
        RejoinTools.KillMarkedAsync(ProcessMark, task, server.Time, cancellationToken);

    /// <summary>Turns pgBackRest's error into one line. With a wrong passphrase, the error quotes undecipherable bytes.</summary>
    internal static string Explain(string error)
    {
        if (error.Contains("CryptoError", StringComparison.Ordinal)
            || (error.Contains("FormatError", StringComparison.Ordinal) && error.Contains(".info", StringComparison.Ordinal)))
        {
            return "the repository cannot be decrypted: the passphrase is wrong or missing, or its info files are damaged";
        }

        var login = error.IndexOf(FailedLogin, StringComparison.Ordinal);
        var fromError = error[Math.Max(0, login >= 0 ? login : error.IndexOf("ERROR: ", StringComparison.Ordinal))..];
        var lines = fromError.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return string.Join("; ", lines.TakeWhile(line => !line.StartsWith("***", StringComparison.Ordinal)).Distinct().Take(4))
            .Replace("ERROR: ", "", StringComparison.Ordinal);
    }

    private ProgramCommand Command(IReadOnlyList<string> arguments, string logLevel)
    {
        var options = server.Options;
        return new(
            Program,
            ["--config=" + _file.File, "--stanza=" + config.Stanza, "--log-level-console=off", "--log-level-stderr=" + logLevel,
                "--no-log-timestamp", .. arguments])
        {
            // Without pg1-socket-path, libpq takes these. pgBackRest then logs in exactly as the agent does.
            Environment = new Dictionary<string, string?>
            {
                ["PGHOST"] = config.ConfigFile.Length > 0 ? null : options.Host,
                ["PGPASSWORD"] = options.Password
                    ?? PasswordFile.Lookup(options.PassFile, options.Host, options.Port, options.Database, options.User),
            },
        };
    }

    private async Task<string> RunAsync(ProgramCommand command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var node = server.Options.NodeName;
        if (!IsInstalled)
        {
            throw new PgClusterException(
                Reason.MissingProgram, $"pgBackRest is not installed on {node}; on Debian and Ubuntu, install the package '{Program}'");
        }

        try
        {
            _file.Write();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(Reason.BackupFailed, $"could not write the configuration of pgBackRest on {node}: {e.Message}", e);
        }

        var result = await ProgramRunner.RunAsync(
            command with { Account = server.Owner, WorkingDirectory = "/" }, timeout, server.Time, cancellationToken);
        return result.ExitCode == 0
            ? result.Output
            : throw new PgClusterException(Reason.BackupFailed, $"pgBackRest failed on {node}: {Explain(result.Error)}") { Target = node };
    }

    /// <summary>Quotes a path for the shell, within a command in which PostgreSQL expands percent signs.</summary>
    private static string Quote(string path) =>
        $"'{path.Replace("'", @"'\''", StringComparison.Ordinal).Replace("%", "%%", StringComparison.Ordinal)}'";

    [GeneratedRegex(@", ([0-9]{1,3})(\.[0-9]+)?%\)")]
    private static partial Regex Percentage();
}
