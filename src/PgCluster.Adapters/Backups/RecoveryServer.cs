using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.Backups;

/// <summary>
/// A temporary server on a restored backup. It has a configuration of its own, so it never archives, streams or runs subscriptions. By
/// default it listens only on a socket in a private directory.
/// </summary>
/// <param name="home">The private directory of a server that another process has started; null to create one.</param>
internal sealed class RecoveryServer(ServerInstance server, string directory, string restoreCommand, string? home = null) : IAsyncDisposable
{
    // A recovery also pauses when the WAL raises a limit such as max_connections. Only the log shows which pause it is.
    private const string ReachedTarget = "pausing at the end of recovery";
    private const string LimitTooLow = "because of insufficient parameter settings";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromMinutes(1);

    // Not next to the data directory: the path of a socket has at most 107 bytes.
    private readonly string _home = home ?? Directory.CreateTempSubdirectory("pgcluster-restore-").FullName;
    private readonly Dictionary<string, PostgresConnection> _databases = [];
    private Task _exit = Task.CompletedTask;
    private long _logOffset;

    public string DataDirectory => directory;

    public string RestoreCommand { get; set; } = restoreCommand;

    public string SocketDirectory => _home;

    public int Port { get; init; } = server.Options.Port;

    /// <summary>Settings beside the fixed ones, for example listen_addresses.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();

    /// <summary>The lines of pg_hba.conf for TCP connections.</summary>
    public IReadOnlyList<string> AccessRules { get; init; } = [];

    /// <summary>Removes the restored files when the server is disposed; null to remove <see cref="DataDirectory"/>.</summary>
    public Action? RemoveFiles { get; init; }

    private string LogFile => Path.Combine(_home, "postgres.log");

    /// <summary>Starts or restarts the server, and returns the replay position when recovery has paused at the target.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.RestoreFailed"/>: the target was not reached.</exception>
    public async Task<Lsn> RecoverAsync(RecoveryTarget target, CancellationToken cancellationToken)
    {
        var isPaused = false;
        for (string? tried = null; !isPaused;)
        {
            await StopAsync(cancellationToken);
            var control = await ControlData.ReadAsync(directory, server.FindBinDirectory(), server.Owner, server.Time, cancellationToken);
            var configuration = Configuration(target, control);
            await StartAsync(tried == configuration ? throw Failure() : tried = configuration, cancellationToken);
            isPaused = await WaitForPauseAsync(cancellationToken);
        }

        await WaitUntilAsync(() => Task.FromResult(PostmasterFile.Read(directory) is { Status: "ready" }), cancellationToken);
        return Lsn.Parse((await QueryAsync("SELECT pg_last_wal_replay_lsn()::text", cancellationToken))!);
    }

    /// <summary>Ends the paused recovery, which begins a new timeline.</summary>
    public async Task PromoteAsync(CancellationToken cancellationToken)
    {
        await QueryAsync("SELECT pg_wal_replay_resume()::text", cancellationToken);
        await WaitUntilAsync(async () => await QueryAsync("SELECT pg_is_in_recovery()", cancellationToken) == "False", cancellationToken);
    }

    /// <summary>Opens a session as the agent's superuser.</summary>
    public Task<NpgsqlConnection> OpenAsync(string database, CancellationToken cancellationToken)
    {
        if (!_databases.TryGetValue(database, out var sql))
        {
            var options = server.Options with { Host = _home, Port = Port, Database = database, ConnectTimeout = ConnectTimeout };
            _databases[database] = sql = new PostgresConnection(options, server.Time, server.Logger);
        }

        return sql.OpenAsync(cancellationToken);
    }

    /// <summary>Runs a statement in the agent's database.</summary>
    public async Task<string?> QueryAsync(string sql, CancellationToken cancellationToken)
    {
        try
        {
            await using var connection = await OpenAsync(server.Options.Database, cancellationToken);
            return await PostgresConnection.ScalarAsync(connection, sql, cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw new PgClusterException(Reason.RestoreFailed, $"could not query the restored server: {ServerInstance.Describe(e)}", e);
        }
    }

    /// <summary>Performs a fast shutdown.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await CloseSessionsAsync();
        if (DataDirectoryProcesses.FindPostmaster(directory) is { } postmaster && postmaster.Signal(UnixSignal.Interrupt))
        {
            await postmaster.WaitForExitAsync(server.Time, cancellationToken);
        }

        await _exit.WaitAsync(cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await CloseSessionsAsync();
        await EndAsync(directory, server.Time);
        await _exit;
        Directory.Delete(_home, recursive: true);
        if (RemoveFiles is not null)
        {
            RemoveFiles();
        }
        else if (Directory.Exists(directory))
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>Terminates the server of a directory. An immediate shutdown, unlike SIGKILL, releases its shared memory.</summary>
    internal static async Task EndAsync(string directory, TimeProvider time)
    {
        if (DataDirectoryProcesses.FindPostmaster(directory) is { } postmaster && postmaster.Signal(UnixSignal.Quit))
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10), time);
            await postmaster.WaitForExitAsync(time, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await DataDirectoryProcesses.KillAllAsync(directory, time, CancellationToken.None);
    }

    private string Configuration(RecoveryTarget target, ControlData control)
    {
        var settings = new Dictionary<string, string>
        {
            ["hba_file"] = Path.Combine(_home, "pg_hba.conf"),
            ["ident_file"] = Path.Combine(_home, "pg_ident.conf"),
            ["listen_addresses"] = "",
            ["port"] = Text(Port),
            ["unix_socket_directories"] = _home,
            ["lc_messages"] = "C",
            ["log_checkpoints"] = "off",
            ["log_timezone"] = "UTC",
            ["autovacuum"] = "off",
            ["max_logical_replication_workers"] = "0",
            ["wal_log_hints"] = "on",

            // The first segment of a new timeline is archived later, if this server replaces the cluster.
            ["wal_keep_size"] = Text(4L * (control.SegmentBytes >> 20)),
            ["min_wal_size"] = Text(2L * (control.SegmentBytes >> 20)),
            ["max_wal_size"] = Text(Math.Max(1024, 4L * (control.SegmentBytes >> 20))),
            ["restore_command"] = RestoreCommand,
            ["recovery_target_action"] = "pause",
            ["recovery_target_inclusive"] = target.Inclusive ? "on" : "off",
            ["recovery_target_timeline"] = Text(target.Timeline),
            [target.Lsn is not null ? "recovery_target_lsn" : target.Time is not null ? "recovery_target_time" : "recovery_target_name"] =
                target.Lsn?.ToString() ?? target.Name
                ?? target.Time!.Value.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.ffffff'+00'", CultureInfo.InvariantCulture),
        };
        var file = PostgresAutoConf.Parse("");
        foreach (var (name, value) in settings.Concat(Settings).Concat(control.Limits.ToDictionary(l => l.Key, l => Text(l.Value))))
        {
            file.Set(name, value);
        }

        return file.ToString();

        static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
    }

    private async Task StartAsync(string configuration, CancellationToken cancellationToken)
    {
        server.Owner?.Own(_home);
        var file = Path.Combine(_home, "postgresql.conf");
        Write(file, configuration);
        Write(Path.Combine(_home, "pg_hba.conf"), string.Join('\n', ["local all all trust", .. AccessRules, ""]));
        Write(Path.Combine(_home, "pg_ident.conf"), "");
        Write(Path.Combine(directory, "recovery.signal"), "");
        DurableFile.Delete(Path.Combine(directory, ServerInstance.StandbySignal));
        ServerSettings.RemoveFrom(directory);
        _logOffset = LogTail.Length(LogFile);
        var process = await DetachedProcess.StartAsync(
            new ProgramCommand(Path.Combine(server.FindBinDirectory(), "postgres"), ["-D", directory, "-c", "config_file=" + file])
            {
                Account = server.Owner,
                WorkingDirectory = "/",
                Niceness = -Math.Min(0, ProcessStat.Read(Environment.ProcessId)?.Niceness ?? 0),
                Environment = new Dictionary<string, string?> { ["NOTIFY_SOCKET"] = null },
            },
            LogFile, cancellationToken);
        _exit = process.WaitForExitAsync(CancellationToken.None)
            .ContinueWith(_ => process.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);

        void Write(string path, string text) => DurableFile.Replace(path, text, ServerInstance.PrivateFile, server.Owner, flush: false);
    }

    /// <summary>False when the server needs higher limits, which pg_control then has.</summary>
    private async Task<bool> WaitForPauseAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var (hasExited, log) = (_exit.IsCompleted, LogTail.Read(LogFile, _logOffset));
            if (log.Contains(ReachedTarget, StringComparison.Ordinal) || log.Contains(LimitTooLow, StringComparison.Ordinal))
            {
                return !log.Contains(LimitTooLow, StringComparison.Ordinal);
            }

            await (hasExited ? throw Failure() : Task.Delay(PollInterval, server.Time, cancellationToken));
        }
    }

    private async Task WaitUntilAsync(Func<Task<bool>> condition, CancellationToken cancellationToken)
    {
        while (!await condition())
        {
            await (_exit.IsCompleted ? throw Failure() : Task.Delay(PollInterval, server.Time, cancellationToken));
        }
    }

    private PgClusterException Failure()
    {
        var log = LogTail.Read(LogFile, _logOffset);
        var lines = log.Split('\n');
        string?[] causes =
        [
            StartFailure.Find(log) ?? lines[^1],
            lines.LastOrDefault(line => line.Contains("last completed transaction", StringComparison.Ordinal))?.Split("LOG:")[^1].Trim(),
            lines.LastOrDefault(line => line.StartsWith("ERROR: [", StringComparison.Ordinal)),
        ];
        return new(Reason.RestoreFailed, $"the recovery on {server.Options.NodeName} failed: {string.Join("; ", causes.OfType<string>())}")
        {
            Target = server.Options.NodeName,
            Remedy = "choose a target before the last archived commit; Get-PgBackup -Range shows what can be restored",
        };
    }

    private async Task CloseSessionsAsync()
    {
        foreach (var sql in _databases.Values)
        {
            await sql.DisposeAsync();
        }

        _databases.Clear();
    }
}
