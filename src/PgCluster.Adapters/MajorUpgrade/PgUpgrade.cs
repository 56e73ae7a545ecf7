using System.Text.RegularExpressions;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Replication;
using static System.FormattableString;

namespace PgCluster.Adapters.MajorUpgrade;

/// <summary>Runs initdb and pg_upgrade for one pair of data directories, with the node's own configuration.</summary>
/// <param name="next">The node with the programs of the new version.</param>
internal sealed partial class PgUpgrade(
    ServerInstance server, ServerInstance next, UpgradeSurvey survey, string oldData, string newData)
{
    // The environment variable by which EndLeftoversAsync finds initdb and pg_upgrade. Its value is the new data directory.
    private const string Mark = "PGCLUSTER_UPGRADE";
    private const int FirstWithChecksumsByDefault = 18;
    private const int FirstWithArchiveLibrary = 15;
    private const int QuotedLines = 12;

    /// <summary>The postgresql.conf with which pg_upgrade starts its servers; empty for the one in the data directory.</summary>
    internal string ConfigFile { get; init; } = server.MainConfigFile;

    /// <summary>
    /// Limits a server's resources and isolates it. Without background workers, neither a subscription nor a job scheduler acts on its
    /// data. An empty archive_command retains the WAL, which archive_mode = off would let a checkpoint remove.
    /// </summary>
    internal static string[] Isolation(int? major) =>
    [
        "--max_worker_processes=0", "--shared_buffers=128MB", "--huge_pages=off", "--ssl=off", "--logging_collector=off",
        "--synchronous_standby_names=", "--log_statement=none", "--log_min_duration_statement=-1", "--archive_command=",
        .. major >= FirstWithArchiveLibrary ? ["--archive_library="] : Array.Empty<string>(),
        .. major >= LogicalSlots.FirstVersion ? ["--synchronized_standby_slots=", "--transaction_timeout=0"] : Array.Empty<string>(),
    ];

    /// <summary>Creates an empty data directory with the format and the settings of the node's own.</summary>
    /// <param name="wal">Null for a pg_wal in the data directory.</param>
    internal static async Task InitializeAsync(
        ServerInstance version, UpgradeSurvey survey, string data, string? wal, CancellationToken cancellationToken)
    {
        var format = survey.Format;

        // Older versions of initdb lack this option, and have no checksums by default. Null arguments are left out.
        var noChecksums = version.Major >= FirstWithChecksumsByDefault ? "--no-data-checksums" : null;
        string?[] arguments =
        [
            $"--pgdata={data}", $"--username={survey.Superuser}", "--auth=reject", "--no-sync", $"--encoding={format.Encoding}",
            $"--lc-collate={format.Collate}", $"--lc-ctype={format.Ctype}", Invariant($"--wal-segsize={format.SegmentMegabytes}"),
            format.HasChecksums ? "--data-checksums" : noChecksums,
            wal is null ? null : $"--waldir={wal}",
            UpgradePackage.ModeOf(version.Options.DataDirectory).HasFlag(UnixFileMode.GroupRead) ? "--allow-group-access" : null,
        ];
        await version.Tools().RunAsync(
            "initdb", [.. arguments.OfType<string>()], new Dictionary<string, string?> { [Mark] = data }, cancellationToken);
        ServerSettings.CopyTo(data, version);
    }

    /// <summary>
    /// Kills the programs and servers that an earlier run has left in these directories. pg_upgrade outlives a killed agent, and its
    /// servers outlive pg_upgrade.
    /// </summary>
    internal static async Task EndLeftoversAsync(ServerInstance server, params string[] directories)
    {
        foreach (var directory in directories)
        {
            await RejoinTools.KillMarkedAsync(Mark, directory, server.Time, CancellationToken.None);
        }

        foreach (var directory in directories)
        {
            await TemporaryServer.EndAsync(directory, server.Time);
        }
    }

    /// <summary>Upgrades a stopped server. The new files are not flushed.</summary>
    internal async Task LinkAsync(CancellationToken cancellationToken)
    {
        await VerifyOwnerCodeAsync(cancellationToken);
        await using var old = new TemporaryServer(server, "upgrade", oldData);
        var jobs = Invariant($"--jobs={Math.Min(Environment.ProcessorCount, 8)}");
        await RunAsync(["--link", "--no-sync", jobs, $"--old-options={OptionsOf(old, server)}"], cancellationToken);
    }

    /// <summary>Checks the running server through its Unix socket.</summary>
    internal Task CheckAsync(CancellationToken cancellationToken)
    {
        // With a running old server, pg_upgrade requires that the new one has a different port. Any will do.
        var otherPort = server.Options.Port ^ 1;
        return RunAsync(
            ["--check", Invariant($"--old-port={server.Options.Port}"), Invariant($"--new-port={otherPort}")], cancellationToken);
    }

    /// <summary>Starts a server on one of the directories. The caller disposes it.</summary>
    internal static async Task StartAsync(
        TemporaryServer temporary, ServerInstance version, string[] arguments, IEnumerable<string> rules,
        CancellationToken cancellationToken)
    {
        await temporary.StartAsync(version.MainConfigFile, [.. Isolation(version.Major), .. arguments], rules, cancellationToken);
        if (!await temporary.WaitUntilAsync(() => Task.FromResult(temporary.IsReady), cancellationToken))
        {
            throw version.Unavailable(
                $"could not start a temporary server: {temporary.StopCause ?? ConfigurationCheck.Summarize(temporary.Log)}");
        }
    }

    /// <summary>
    /// Throws if the restore of the schema would run an ordinary role's code as a superuser (see <see cref="OwnerCodeGuard"/>). For that
    /// search, the old server is started as by pg_upgrade: it changes no table, and retains the WAL for its archive and slots.
    /// </summary>
    private async Task VerifyOwnerCodeAsync(CancellationToken cancellationToken)
    {
        await using var old = new TemporaryServer(server, "upgrade", oldData) { User = survey.Superuser };
        string[] arguments = ["-b", "--max_slot_wal_keep_size=-1", survey.Archives ? "--archive_mode=on" : "--archive_mode=off"];
        await StartAsync(old, server, arguments, [], cancellationToken);
        try
        {
            await OwnerCodeGuard.VerifyAsync(server, old, cancellationToken);
        }
        finally
        {
            // After an immediate shutdown, the undo would lose the unlogged tables.
            await old.StopAsync(CancellationToken.None);
        }
    }

    private async Task RunAsync(string[] arguments, CancellationToken cancellationToken)
    {
        await using var created = new TemporaryServer(next, "upgrade", newData);
        var command = created.Command("pg_upgrade",
        [
            $"--old-bindir={server.FindBinDirectory()}", $"--new-bindir={next.FindBinDirectory()}", $"--old-datadir={oldData}",
            $"--new-datadir={newData}", $"--username={survey.Superuser}", $"--socketdir={created.Home}",
            $"--new-options={OptionsOf(created, next)} --archive_mode=off", .. arguments,
        ]);
        var environment = new Dictionary<string, string?>(command.Environment)
        {
            // The catalog queries of pg_dump need no JIT compilation.
            ["PGOPTIONS"] = $"{OwnSession.UpgradeOptions} -c idle_session_timeout=0 -c jit=off",
            [Mark] = newData, ["PGHOST"] = null, ["PGHOSTADDR"] = null,
            ["PGPASSWORD"] = FindSuperuserPassword(),
        };
        var result = await ProgramRunner.RunAsync(
            command with { WorkingDirectory = created.Home, Environment = environment }, Timeout.InfiniteTimeSpan, server.Time,
            cancellationToken);
        if (result.ExitCode != 0)
        {
            var cause = Explain(result);

            // PostgreSQL 17.12 sets this option on the columns itself, and 18.6 does not know it.
            var remedy = cause.Contains("\"pg_attver\"", StringComparison.Ordinal)
                ? "wait for a release of the new version that accepts this option, or move the databases with Start-PgSwitchover"
                : "correct that in the old version, and repeat the command";
            throw new PgClusterException(Reason.PostgresUnavailable, $"pg_upgrade failed on {server.Options.NodeName}: {cause}")
            {
                Target = server.Options.NodeName, Remedy = remedy,
            };
        }
    }

    /// <summary>The agent knows the password of the initial superuser only if that is its own role.</summary>
    private string? FindSuperuserPassword()
    {
        var options = server.Options;
        if (survey.Superuser != options.User)
        {
            return null;
        }

        return options.Password ?? PasswordFile.Lookup(options.PassFile, options.Host, options.Port, options.Database, survey.Superuser);
    }

    /// <summary>
    /// The server's options, quoted twice: pg_upgrade puts them between double quotes for one shell, and pg_ctl passes them to another.
    /// </summary>
    private string OptionsOf(TemporaryServer temporary, ServerInstance version)
    {
        temporary.WriteAccessFile(["local all all trust"]);
        var quoted = temporary.Arguments(ConfigFile).Concat(Isolation(version.Major))
            .Select(argument => $"'{argument.Replace("'", "'\\''", StringComparison.Ordinal)}'");
        return string.Concat(string.Join(' ', quoted).Select(c => c is '\\' or '"' or '$' or '`' ? $"\\{c}" : $"{c}"));
    }

    /// <summary>True for the end of a successful step ("Checking cluster versions   ok"), and for the dashes under a heading.</summary>
    private static bool PrecedesFailedStep(string line) => line is "ok" or [.., ' ', 'o', 'k'] or ['-', '-', ..];

    /// <summary>True for pg_upgrade's closing line, and for those that only refer to its files in the new data directory.</summary>
    private bool IsBoilerplate(string line) =>
        line.Contains(newData, StringComparison.Ordinal) || line is "Failure, exiting" or "the probable cause of the failure.";

    /// <summary>A failure at the lock file is no error: that is how pg_upgrade --check detects the running primary.</summary>
    private static bool IsError(string line) => line.Contains("error: ", StringComparison.OrdinalIgnoreCase)
        || (line.Contains("FATAL: ", StringComparison.Ordinal) && !line.Contains(PostmasterFile.FileName, StringComparison.Ordinal));

    /// <summary>The object at which pg_restore has failed, from its log of one database; null for any other log.</summary>
    private static string? FindFailedObject(string log)
    {
        var text = File.ReadAllText(log);
        if (RestoreError().Match(text) is not { Success: true, Groups: [_, var entry, var error] })
        {
            return null;
        }

        return $"could not restore {entry} in database {RestoredDatabase().Match(text).Groups[1]}: {error}";
    }

    [GeneratedRegex(@"from TOC entry \d+; \d+ \d+ (.+) \S*\n.*?ERROR:  (.*)")]
    private static partial Regex RestoreError();

    [GeneratedRegex("creating DATABASE \"(.*)\"")]
    private static partial Regex RestoredDatabase();

    /// <summary>
    /// Describes a failure of pg_upgrade in one line. It quotes pg_upgrade's report and log files, because they are in the new data
    /// directory, which is about to be removed.
    /// </summary>
    private string Explain(ProgramResult result)
    {
        const StringSplitOptions Lines = StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries;
        var logs = Path.Combine(newData, "pg_upgrade_output.d");

        // The output of the step that has failed. It is collected backward from the end.
        var lastOutput = $"{result.Output}\n{result.Error}".Split('\n', Lines).Reverse()
            .TakeWhile(line => !PrecedesFailedStep(line)).Where(line => !IsBoilerplate(line)).Reverse();

        // An object that pg_restore could not restore explains the failure alone.
        var files = Directory.Exists(logs) ? Directory.GetFiles(logs, "*", SearchOption.AllDirectories) : [];
        if (files.Where(file => Path.GetExtension(file) == ".log").Select(FindFailedObject).FirstOrDefault(o => o is not null) is { } named)
        {
            return named;
        }

        // A .txt file lists the objects that have failed a check. Of a log, only the errors matter.
        var details = files
            .SelectMany(file => Path.GetExtension(file) switch
            {
                ".txt" => File.ReadLines(file),
                ".log" => File.ReadLines(file).Where(IsError),
                _ => [],
            });
        var text = string.Join(
            ' ', lastOutput.Take(QuotedLines).Concat(details.Distinct().Take(QuotedLines)).SelectMany(line => line.Split(' ', Lines)));
        return text.Length == 0 ? Invariant($"exit code {result.ExitCode}")
            : text.Replace("in the file:", "as follows:", StringComparison.Ordinal);
    }
}
