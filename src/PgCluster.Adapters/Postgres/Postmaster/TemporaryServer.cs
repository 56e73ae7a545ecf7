using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// A server beside the node's own, for a trial of settings or a recovery. Unless the caller's arguments say otherwise, it listens only on
/// a socket in its private directory, and never archives. It is stopped before it fills a disk.
/// </summary>
internal sealed class TemporaryServer : IAsyncDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromMinutes(1);

    private readonly ServerInstance _server;
    private readonly Dictionary<(string Database, string User), PostgresConnection> _databases = [];
    private Task _running = Task.CompletedTask;
    private long _logOffset;

    /// <param name="data">Null for a data directory in <see cref="Home"/>.</param>
    /// <param name="home">The private directory of a server that another process has started; null to create one.</param>
    public TemporaryServer(ServerInstance server, string purpose, string? data, string? home = null)
    {
        // Not next to the data directory: the path of a socket has at most 107 bytes.
        _server = server;
        Home = home ?? Directory.CreateTempSubdirectory($"pgcluster-{purpose}-").FullName;
        DataDirectory = data ?? Path.Combine(Home, "data");
        LogFile = Path.Combine(Home, "postgres.log");
        User = server.Options.User;
        server.Owner?.Own(Home);
        if (home is not null && DataDirectoryProcesses.FindPostmaster(DataDirectory) is { } postmaster)
        {
            _running = WatchDiskUntilExitAsync(postmaster.WaitForExitAsync(server.Time, CancellationToken.None));
        }
    }

    /// <summary>The directory of its socket and its access rules.</summary>
    public string Home { get; }

    public string DataDirectory { get; }

    public string LogFile { get; set; }

    public string User { get; init; }

    /// <summary>The time after which the server ends even if the agent was killed; null for no limit.</summary>
    public TimeSpan? Lifetime { get; init; }

    /// <summary>How long a wait continues while the server neither reads nor writes.</summary>
    public TimeSpan StallLimit { get; set; } = TimeSpan.FromMinutes(15);

    /// <summary>Why this class has stopped the server; null if it has not.</summary>
    public string? StopCause { get; private set; }

    public bool IsReady => PostmasterFile.Read(DataDirectory) is { Status: "ready" };

    /// <summary>The last lines that the server has logged since its latest start.</summary>
    public string Log => LogTail.Read(LogFile, _logOffset, maxLines: 60);

    private string AccessFile => Path.Combine(Home, "pg_hba.conf");

    private string IdentFile => Path.Combine(Home, "pg_ident.conf");

    /// <summary>Terminates the server of a directory. An immediate shutdown, unlike SIGKILL, releases its shared memory.</summary>
    public static async Task EndAsync(string directory, TimeProvider time)
    {
        if (DataDirectoryProcesses.FindPostmaster(directory) is { } postmaster && postmaster.Signal(UnixSignal.Quit))
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10), time);
            await postmaster.WaitForExitAsync(time, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await DataDirectoryProcesses.KillAllAsync(directory, time, CancellationToken.None);
    }

    /// <summary>The arguments that separate its files from those that the node's configuration names.</summary>
    public string[] Arguments(string configFile) =>
    [
        "-D", DataDirectory, .. PackagedServer.Arguments(PostgresBinaries.ReadMajor(DataDirectory), configFile),
        $"--data_directory={DataDirectory}", $"--hba_file={AccessFile}", $"--ident_file={IdentFile}", $"--external_pid_file={Home}/pid",
        "--lc_messages=C", "--log_destination=stderr",
    ];

    public ProgramCommand Command(string program, IReadOnlyList<string> arguments) =>
        new(Path.Combine(_server.FindBinDirectory(), program), arguments)
        {
            Account = _server.Owner,
            WorkingDirectory = "/",
            // Undo a raised priority of the agent, which the program would inherit.
            Niceness = -Math.Min(0, ProcessStat.Read(Environment.ProcessId)?.Niceness ?? 0),
            Environment = new Dictionary<string, string?> { ["LC_ALL"] = "C", ["NOTIFY_SOCKET"] = null },
        };

    public void WriteAccessFile(IEnumerable<string> rules) => Write(AccessFile, string.Join('\n', rules) + "\n");

    public void WriteMapFile(IEnumerable<string> lines) => Write(IdentFile, string.Join('\n', lines) + "\n");

    public void Write(string path, string text) => DurableFile.Replace(path, text, ServerInstance.PrivateFile, _server.Owner, flush: false);

    /// <param name="rules">The lines of pg_hba.conf for TCP connections.</param>
    public async Task StartAsync(
        string configFile, IEnumerable<string> arguments, IEnumerable<string> rules, CancellationToken cancellationToken)
    {
        WriteAccessFile(rules.Prepend("local all all trust"));
        Write(IdentFile, "");
        var command = Command("postgres",
        [
            .. Arguments(configFile), "--listen_addresses=", $"--unix_socket_directories={Home}", "--unix_socket_permissions=0700",
            "--logging_collector=off", "--archive_mode=off", "--synchronous_standby_names=", .. arguments,
        ]);
        if (Lifetime?.TotalSeconds.ToString(CultureInfo.InvariantCulture) is { } seconds)
        {
            command = command with { FileName = "timeout", Arguments = ["--signal=QUIT", seconds, command.FileName, .. command.Arguments] };
        }

        _logOffset = LogTail.Length(LogFile);
        var process = await DetachedProcess.StartAsync(command, LogFile, cancellationToken);
        _running = WatchDiskUntilExitAsync(process.WaitForExitAsync(CancellationToken.None)
            .ContinueWith(_ => process.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default));
    }

    /// <summary>False when the server has exited first. A server that makes no progress is stopped.</summary>
    public async Task<bool> WaitUntilAsync(Func<Task<bool>> condition, CancellationToken cancellationToken)
    {
        // The server has stalled if its I/O counters are the same at two checks that are StallLimit apart.
        var work = "";
        var checkedAt = _server.Time.GetTimestamp();
        while (!_running.IsCompleted && !await condition())
        {
            if (_server.Time.GetElapsedTime(checkedAt) > StallLimit)
            {
                var before = work;
                work = ReadWork();
                checkedAt = _server.Time.GetTimestamp();
                if (work == before)
                {
                    await AbortAsync($"it made no progress for {DurationText.Format(StallLimit)}");
                }
            }

            await Task.Delay(PollInterval, _server.Time, cancellationToken);
        }

        return !_running.IsCompleted;
    }

    public LocalPostgresOptions LoginTo(string database) => _server.Options with
    {
        Host = Home, Port = PostmasterFile.Read(DataDirectory)?.Port ?? _server.Options.Port, User = User, Database = database,
        ConnectTimeout = ConnectTimeout,
    };

    public Task<NpgsqlConnection> OpenAsync(string database, CancellationToken cancellationToken) =>
        OpenAsync(database, User, cancellationToken);

    /// <summary>Any role that may log in needs no password here. Unlike SET ROLE, such a session cannot regain a privilege.</summary>
    public Task<NpgsqlConnection> OpenAsync(string database, string user, CancellationToken cancellationToken)
    {
        if (!_databases.TryGetValue((database, user), out var sql))
        {
            sql = new PostgresConnection(LoginTo(database) with { User = user }, _server.Time, _server.Logger);
            _databases[(database, user)] = sql;
        }

        return sql.OpenAsync(cancellationToken);
    }

    /// <summary>Performs a fast shutdown.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await CloseSessionsAsync();
        DataDirectoryProcesses.FindPostmaster(DataDirectory)?.Signal(UnixSignal.Interrupt);

        // With a condition that never holds, the wait ends when the server exits, or is stopped for making no progress.
        await WaitUntilAsync(() => Task.FromResult(false), cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await CloseSessionsAsync();
        do
        {
            // A postmaster that has just been started is not found yet.
            await EndAsync(DataDirectory, _server.Time);
        }
        while (!await _running.EndsWithinAsync(PollInterval * 10, _server.Time));

        using var rights = FileSystemIdentity.Of(_server.Owner);
        Directory.Delete(Home, recursive: true);
    }

    /// <summary>The I/O counters of the processes that a start or a shutdown waits for, and the restore_command that is running.</summary>
    private string ReadWork()
    {
        if (DataDirectoryProcesses.FindPostmaster(DataDirectory) is not { Pid: var pid })
        {
            return "";
        }

        var workers = ProcessTree.ChildrenTitled(pid, "startup").Concat(ProcessTree.ChildrenTitled(pid, "checkpointer"));
        return string.Concat(workers.Select(child => ProcessTree.IoOf(child.Pid) + string.Concat(ProcessTree.ChildrenOf(child.Pid))));
    }

    private async Task WatchDiskUntilExitAsync(Task exit)
    {
        while (!await exit.EndsWithinAsync(PollInterval * 5, _server.Time))
        {
            // Only a trial of settings has a Lifetime. It is exempt, because its data does not grow, and because the settings that it tests
            // may be the remedy for the full disk.
            if (Lifetime is null && DiskReserve.FindShortage(DataDirectory) is { } shortage)
            {
                await AbortAsync(shortage);
            }
        }
    }

    private Task AbortAsync(string cause)
    {
        StopCause ??= $"the temporary server was stopped, because {cause}";
        return EndAsync(DataDirectory, _server.Time);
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
