using System.Globalization;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Npgsql;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Archive;
using PgCluster.Engine.Nodes;
using PgCluster.Engine.Switchover;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// A PostgreSQL server on this machine. A server it starts is a child of this process, which is how its end is noticed at once and no zombie
/// is taken for a running server; it lives in a session of its own, so it goes on when this process dies, and the next one adopts it. Runs as the
/// owner of the data directory, or as root, which then acts as that owner.
/// </summary>
internal sealed partial class LocalPostgresServer
    : IPostgresServer, IServerProcess, IServerQueries, IServerReplication, IServerSettings, IStandbySource, IServerSetup,
    IReplicationSlots, IServerInspection, IWalArchive
{
    private const string StandbySignal = "standby.signal";
    private const UnixFileMode PrivateFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const int ProtocolPollMs = 1;
    private static readonly TimeSpan ReloadTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LeftoverPoll = TimeSpan.FromMilliseconds(10);

    // A promotion that nothing holds up is over by then.
    private static readonly TimeSpan BetweenConflicts = TimeSpan.FromMilliseconds(100);

    private readonly LocalPostgresOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly PostgresConnection _sql;
    private readonly UnreplayedWal _unreplayed;
    private readonly CollationWatch _collations;
    private readonly ProgramWatch _program;

    // Held while files change or a process is made, never while waiting for PostgreSQL: a stop must not queue behind a start that hangs.
    private readonly SemaphoreSlim _gate = new(1, 1);
    private Child? _child;
    private OsAccount? _owner;
    private long _logOffset;

    /// <summary>Makes it; nothing is touched before the first call.</summary>
    /// <param name="options">Where the server is.</param>
    /// <param name="time">The clock of every wait.</param>
    /// <param name="logger">Where it says what it did.</param>
    public LocalPostgresServer(LocalPostgresOptions options, TimeProvider time, ILogger<LocalPostgresServer> logger)
    {
        _options = options with
        {
            LogFile = options.LogFile.Length > 0 ? options.LogFile : ServerLogFile.Outside(options.DataDirectory),
        };
        _time = time;
        _logger = logger;
        _sql = new PostgresConnection(_options, time, logger, isGone: () => FindPostmaster() is null);
        _unreplayed = new UnreplayedWal(_options.DataDirectory);
        _collations = new CollationWatch(time);
        _program = new ProgramWatch(time);
    }

    IServerProcess IPostgresServer.Process => this;

    IServerQueries IPostgresServer.Queries => this;

    IServerReplication IPostgresServer.Replication => this;

    IServerSettings IPostgresServer.Settings => this;

    IStandbySource IPostgresServer.StandbySource => this;

    IServerSetup IPostgresServer.Setup => this;

    IReplicationSlots IPostgresServer.Slots => this;

    IServerInspection IPostgresServer.Inspection => this;

    IWalArchive IPostgresServer.Archive => this;

    public async Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken)
    {
        if (FindPostmaster() is not { } postmaster)
        {
            return await ProbeDownAsync(cancellationToken);
        }

        if (IsDeposed())
        {
            // It may answer as a standby, but its WAL has not been compared with the leader's.
            return await ProbeDownAsync(cancellationToken) with
            {
                State = NodeState.Starting,
                PostmasterPid = postmaster.Pid,
                ShuttingDown = PostmasterFile.Read(_options.DataDirectory) is { Status: "stopping" },
                Evidence = string.Create(CultureInfo.InvariantCulture, $"postmaster {postmaster.Pid} runs, but this node is no longer the primary"),
            };
        }

        try
        {
            var json = await _sql.ScalarAsync(ProbeQuery.Sql, _options.ConnectTimeout, cancellationToken);
            var status = await WithChecksAsync(ProbeQuery.Parse(json!, postmaster.Pid), json!, cancellationToken);
            if (status.PendingSettings.Count > 0)
            {
                status = ProbeQuery.WithPending(status, await ReadPendingAsync(cancellationToken));
            }

            if (status.State == NodeState.NotStreaming)
            {
                // Up to 15 a postmaster may go to sleep, for up to a minute, right after it was asked for a WAL receiver. Any signal wakes it, and
                // this one means nothing to it without a message.
                postmaster.Signal(UnixSignal.User1);
                status = ProbeQuery.WithUnreplayed(status, json!, _unreplayed, cancellationToken);
            }

            status = await WithArchiveAsync(status, postmaster, cancellationToken);
            status = await WithFallbackAsync(status, postmaster, cancellationToken);
            return status with
            {
                Restoring = IsRestoring(),
                PendingSettings = _program.Read(postmaster.Pid, status.ServerVersion, Owner) is { } program
                    ? [.. status.PendingSettings, program]
                    : status.PendingSettings,
                CopyObstacle = KnownCopyObstacle(postmaster),
                OtherCollations = await _collations.ReadAsync(
                    postmaster.Pid, _options.DataDirectory, sql => _sql.ScalarAsync(sql, _options.ConnectTimeout, cancellationToken)),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Not by its replay alone: an election would take what it has acknowledged for lost.
            throw Unavailable("does not tell how much WAL it has", e);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or JsonException && !cancellationToken.IsCancellationRequested)
        {
            return postmaster.IsRunning
                ? await ProbeSilentAsync(postmaster, e, cancellationToken)
                : await ProbeDownAsync(cancellationToken);
        }
    }

    public Task WaitForExitAsync(CancellationToken cancellationToken) =>

        // Not by way of the runtime, which tells a parent only after it has reaped the child: each moment counts here.
        FindPostmaster() is { } postmaster ? postmaster.WaitForExitAsync(_time, cancellationToken) : Task.CompletedTask;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        var (postmaster, isNew) = await FindOrSpawnAsync(null, cancellationToken);
        try
        {
            await WaitUntilAcceptingAsync(postmaster, cancellationToken);
        }
        catch (PgClusterException) when (isNew && !postmaster.IsRunning)
        {
            if (!await RemoveSocketLocksAsync(cancellationToken) & !await RaiseLimitsAsync(cancellationToken))
            {
                throw;
            }

            (postmaster, _) = await FindOrSpawnAsync(null, cancellationToken);
            await WaitUntilAcceptingAsync(postmaster, cancellationToken);
        }

        if (isNew)
        {
            PostgresLog.Started(_logger, _options.NodeName, postmaster.Pid, ElapsedMs(began));
        }
    }

    public async Task<PostgresShutdown> StopAsync(ShutdownMode mode, CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        LetGoOfListeners();
        if (FindPostmaster() is { } postmaster && postmaster.Signal(mode == ShutdownMode.Immediate ? UnixSignal.Quit : UnixSignal.Interrupt))
        {
            await (mode switch
            {
                ShutdownMode.UntilCheckpoint =>
                    ShutdownCheckpoint.WaitAsync(postmaster, _options.DataDirectory, FindBinDirectory, _time, cancellationToken),
                ShutdownMode.Fast => WaitForExitWithoutArchiverAsync(postmaster, cancellationToken),
                _ => WaitForExitAsync(postmaster, cancellationToken),
            });
        }

        var control = await ReadControlAsync(cancellationToken);
        if (!control.IsClean)
        {
            // Backends of a killed postmaster may still write for a moment; only when they are gone the server is.
            await WaitForBackendsAsync(cancellationToken);
        }

        _sql.Forget();
        PostgresLog.Stopped(_logger, _options.NodeName, mode.ToString(), ElapsedMs(began), control.IsClean, control.CheckpointLsn.ToString());
        return control.ToShutdown();
    }

    public string? ReadCheckpointProgress() => FindPostmaster() is { } postmaster ? ShutdownCheckpoint.ReadProgress(postmaster, _time) : null;

    public Task CheckpointAsync(CancellationToken cancellationToken) => RunSqlAsync("CHECKPOINT", Timeout.InfiniteTimeSpan, cancellationToken);

    public async Task<bool> IsPrimaryAsync(string host, int port, CancellationToken cancellationToken)
    {
        var sql = new PostgresConnection(_options with { Host = host, Port = port, Password = null }, _time, _logger, isElsewhere: true);
        await using var guard = sql;
        try
        {
            return await sql.ScalarAsync("SELECT pg_is_in_recovery()::text", _options.ConnectTimeout, cancellationToken) == "false";
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or System.Net.Sockets.SocketException)
        {
            throw new PgClusterException(Reason.PostgresUnavailable, e.Message, e);
        }
    }

    public async Task<SourcePointer?> ReadPointerAsync(string database, CancellationToken cancellationToken)
    {
        const string Sql = "SELECT current_state::text || ' ' || coalesce(run_id::text, '') FROM pgcluster_switchover.state";
        await using (var sql = new PostgresConnection(_options with { Database = database }, _time, _logger))
        {
            try
            {
                var row = await sql.ScalarAsync(Sql, _options.ConnectTimeout, cancellationToken);
                return row?.Split(' ', 2) is [var state, var run] ? new SourcePointer(state, Guid.TryParse(run, out var id) ? id : null) : null;
            }
            catch (PostgresException e)
                when (e.SqlState is PostgresErrorCodes.UndefinedTable or PostgresErrorCodes.InvalidSchemaName or PostgresErrorCodes.InvalidCatalogName)
            {
                return null;
            }
            catch (Exception e) when (e is NpgsqlException or TimeoutException)
            {
                throw Unavailable($"does not say where database {database} points to", e);
            }
        }
    }

    /// <summary>Lets go of the server, which goes on running.</summary>
    public async ValueTask DisposeAsync()
    {
        LetGoOfListeners();
        await _sql.DisposeAsync();
        _gate.Dispose();
    }

    private async Task<string?> ReadPendingAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await _sql.ScalarAsync(ProbeQuery.PendingSql, _options.ConnectTimeout, cancellationToken);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            return null;
        }
    }

    private async Task<PostgresStatus> ProbeDownAsync(CancellationToken cancellationToken)
    {
        var status = new PostgresStatus { State = NodeState.Unknown };
        try
        {
            var control = await ReadControlAsync(cancellationToken);

            // A base backup carries its source's pg_control: it has never run, let alone crashed.
            var isFreshBackup = !control.IsClean && File.Exists(InData("backup_label"));
            return status with
            {
                State = control.IsClean || isFreshBackup ? NodeState.Stopped : NodeState.Crashed,
                Data = DataDirectoryState.Cluster,
                Role = RoleOnDisk(),
                Deposed = IsDeposed(),
                Restoring = IsRestoring(),
                Timeline = RoleOnDisk() == NodeRole.Primary ? OwnWal.NewestTimeline(_options.DataDirectory, control.Timeline) : control.Timeline,
                Lsn = control.CheckpointLsn,
                SystemIdentifier = control.SystemIdentifier.ToString(CultureInfo.InvariantCulture),
                ServerVersion = PostgresBinaries.ReadMajor(_options.DataDirectory)?.ToString(CultureInfo.InvariantCulture),
                Evidence = isFreshBackup
                    ? "no postmaster runs; the data directory is a base backup that was not started yet"
                    : $"no postmaster runs; pg_control says {control.State}, checkpoint {control.CheckpointLsn}",
            };
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException)
        {
            status = LookAtDirectory(status with { Evidence = $"no postmaster runs; {e.Message}" });
        }

        try
        {
            // Checked again, because an operator who has corrected the files adds the node again at once.
            return status.Data == DataDirectoryState.Empty && _hasConfigurationObstacle
                ? status with { CopyObstacle = await FindConfigurationObstacleAsync(cancellationToken) }
                : status;
        }
        catch (PgClusterException)
        {
            return status;
        }
    }

    private PostgresStatus LookAtDirectory(PostgresStatus status)
    {
        try
        {
            return Swap().IsCutShort ? status with { Data = DataDirectoryState.Empty, Evidence = "a new copy was being put in place when its agent ended, and has to be made again" }
                : CopyPlace.OfData(_options.DataDirectory).IsEmpty
                ? status with { Data = DataDirectoryState.Empty, Evidence = $"there is no server yet: the data directory {_options.DataDirectory} is {(Directory.Exists(_options.DataDirectory) ? "empty" : "missing")}" }
                : File.Exists(InData(Path.Combine("global", "pg_control"))) ? status
                : status with { Data = DataDirectoryState.Other, Evidence = $"the data directory {_options.DataDirectory} is not empty, and what is in it is no database cluster" };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return status with { Evidence = $"the data directory {_options.DataDirectory} cannot be read: {e.Message}" };
        }
    }

    private async Task<PostgresStatus> ProbeSilentAsync(ProcessIdentity postmaster, Exception cause, CancellationToken cancellationToken)
    {
        var file = PostmasterFile.Read(_options.DataDirectory);

        // 57P03: it said itself that it is starting up or shutting down. Before it listens, only its own file says so.
        var isStarting = cause is PostgresException { SqlState: PostgresErrorCodes.CannotConnectNow }
            || file is null || file.Pid != postmaster.Pid || file.Status != "ready";
        var down = await ProbeDownAsync(cancellationToken);
        return down with
        {
            State = isStarting ? NodeState.Starting : NodeState.Unknown,
            PostmasterPid = postmaster.Pid,
            ShuttingDown = file is { Status: "stopping" },
            RefusesAgent = !isStarting && (ServerProbe.IsRefusal(cause) || cause is PostgresException { SqlState: PostgresErrorCodes.TooManyConnections }),
            Evidence = string.Create(
                CultureInfo.InvariantCulture,
                $"postmaster {postmaster.Pid} runs ({(file is { Status.Length: > 0 } ? file.Status : "starting")}) but does not answer: {Describe(cause)}"),
        };
    }

    /// <summary>Who the server runs as. A data directory that is still to be made belongs to the owner of the directory around it.</summary>
    private OsAccount? Owner => _owner ??= Directory.Exists(_options.DataDirectory) ? OsAccount.ToActAs(_options.DataDirectory)
        : Path.GetDirectoryName(Path.GetFullPath(Path.TrimEndingDirectorySeparator(_options.DataDirectory))) is { } parent && Directory.Exists(parent)
            ? OsAccount.ToActAs(parent)
            : null;

    private NodeRole RoleOnDisk() =>
        IsStandbyOnDisk() || File.Exists(InData("recovery.signal")) ? NodeRole.Standby : NodeRole.Primary;

    private DeposedMark Mark => new(_options.DataDirectory);

    private bool IsStandbyOnDisk() => File.Exists(InData(StandbySignal)) && !Mark.IsSet;

    private bool IsDeposed() => Mark.IsSet && !File.Exists(InData("recovery.signal"));

    private bool IsRestoring() => File.Exists(InData("recovery.signal")) && !IsStandbyOnDisk();

    private ProcessIdentity? FindPostmaster() =>
        _child is { Identity.IsRunning: true } child
            ? child.Identity
            : DataDirectoryProcesses.FindPostmaster(_options.DataDirectory);

    private Task WaitForExitAsync(ProcessIdentity postmaster, CancellationToken cancellationToken) =>
        _child is { } child && child.Identity == postmaster
            ? child.Exit.WaitAsync(cancellationToken)
            : postmaster.WaitForExitAsync(_time, cancellationToken);

    /// <summary>Only the archiver process is killed. Its command runs to its end, because a killed one may leave half a file in the archive.</summary>
    private async Task WaitForExitWithoutArchiverAsync(ProcessIdentity postmaster, CancellationToken cancellationToken)
    {
        var exit = WaitForExitAsync(postmaster, cancellationToken);
        var archiver = await ShutdownCheckpoint
            .WaitForAllButArchiverAsync(postmaster, exit, _options.DataDirectory, FindBinDirectory, _time, cancellationToken);
        if (archiver?.Signal(UnixSignal.Kill) == true)
        {
            PostgresLog.ArchiverEnded(_logger, _options.NodeName);
            try
            {
                _archiving?.Queue?.Remember([]);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // A broken archive may have filled the disk, which must not keep the server from stopping.
            }
        }

        await exit;
    }

    /// <param name="fallback">The arguments that name the fallback configuration; null for the server's own.</param>
    private async Task<(ProcessIdentity Postmaster, bool IsNew)> FindOrSpawnAsync(string[]? fallback, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            return FindPostmaster() is { } running ? (running, false)
                : (await Spawn_NeedsGateAsync(fallback, cancellationToken), true);
        }
        finally
        {
            _gate.Release();
        }
    }

    private async Task<ProcessIdentity> Spawn_NeedsGateAsync(string[]? fallback, CancellationToken cancellationToken)
    {
        if (Rewinding().Phase is { } phase and not RewindPhase.None)
        {
            throw Unavailable($"must not be started: a rewind of its data directory did not come to its end ({phase}). Rewind it again, or clone it");
        }

        LetGoOfListeners();
        await ClearLeftoversAsync(cancellationToken);
        Mark.Remove();
        if (File.Exists(InData(StandbySignal)))
        {
            EditAutoConf_NeedsGate(StandbySettings.ClearRecoveryTargets);
        }

        RememberConfigFile();
        if (fallback is null)
        {
            Fallback.Remove();
        }

        _child = null;
        _sql.Forget();
        _logOffset = LogTail.Length(_options.LogFile);
        var process = await DetachedProcess.StartAsync(
            new ProgramCommand(Path.Combine(FindBinDirectory(), "postgres"), ["-D", _options.DataDirectory, .. fallback ?? ConfigArguments])
            {
                Account = Owner,
                WorkingDirectory = "/",

                // An agent may run ahead of others (Nice= of its unit), so that it is not slow when they keep the machine busy; its server may not.
                Niceness = -Math.Min(0, ProcessStat.Read(System.Environment.ProcessId)?.Niceness ?? 0),

                // PostgreSQL would tell systemd of its own starts and stops in this service's name.
                Environment = new Dictionary<string, string?> { ["NOTIFY_SOCKET"] = null },
            },
            _options.LogFile, cancellationToken);
        var pid = process.Id;
        var exit = process.WaitForExitAsync(CancellationToken.None);

        // Disposed only when it has ended: before that the runtime would forget to tell those who wait.
        _ = exit.ContinueWith(_ => process.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
        var identity = ProcessIdentity.Find(pid) ?? throw DiedStarting(pid);
        _child = new Child(identity, exit);
        return identity;
    }

    private async Task WaitUntilAcceptingAsync(ProcessIdentity postmaster, CancellationToken cancellationToken)
    {
        while (true)
        {
            if (!postmaster.IsRunning)
            {
                throw DiedStarting(postmaster.Pid);
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (PostmasterFile.Read(_options.DataDirectory) is { Status: "ready" } file && file.Pid == postmaster.Pid)
            {
                if (file.Port != _options.Port)
                {
                    throw Unavailable(string.Create(
                        CultureInfo.InvariantCulture, $"listens on port {file.Port}, but the cluster's configuration says {_options.Port}"));
                }

                try
                {
                    await _sql.ScalarAsync("SELECT 1", _options.ConnectTimeout, cancellationToken);
                    return;
                }
                catch (PostgresException e) when (e.SqlState != PostgresErrorCodes.CannotConnectNow)
                {
                    // A wrong password or a missing database does not get better by waiting.
                    throw Unavailable("started but refuses the agent's connection", e);
                }
                catch (Exception e) when (e is NpgsqlException or TimeoutException)
                {
                    // It says ready a moment before it answers, and on a busy machine an answer takes its time: the caller's token is the budget.
                }
            }

            await PollDelayAsync(cancellationToken);
        }
    }

    /// <summary>
    /// A postmaster that was killed leaves a file that PostgreSQL believes in as long as any process has that number, its own zombie included, and
    /// backends that hold the shared memory for a moment longer. Waits for both, because a start before that fails.
    /// </summary>
    private async Task ClearLeftoversAsync(CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        while (PostmasterFile.Read(_options.DataDirectory) is { } file && ProcessStat.Read(file.Pid) is { } stat)
        {
            if (!stat.IsZombie)
            {
                // Not one of this data directory, or it would have been found: after a restart of the machine or container numbers repeat.
                // Should backends be left all the same, PostgreSQL sees them by the shared memory they are attached to.
                PostgresLog.StalePidFile(_logger, _options.NodeName, file.Pid);
                File.Delete(InData(PostmasterFile.FileName));
                break;
            }

            if (_time.GetElapsedTime(began) > _options.LeftoverTimeout)
            {
                throw Unavailable(string.Create(
                    CultureInfo.InvariantCulture,
                    $"cannot be started: its postmaster {file.Pid} is dead, but its parent, process {stat.ParentPid}, has not taken notice for {_options.LeftoverTimeout.TotalSeconds:0.###} s, and until then PostgreSQL takes it for alive"));
            }

            await Task.Delay(LeftoverPoll, _time, cancellationToken);
        }

        await WaitForBackendsAsync(cancellationToken);

        // A power cut leaves it empty or full of zeros. No process works in the data directory, so none is about to write it.
        if (File.Exists(InData(PostmasterFile.FileName)) && PostmasterFile.Read(_options.DataDirectory) is null)
        {
            File.Delete(InData(PostmasterFile.FileName));
            PostgresLog.LockFileRemoved(_logger, _options.NodeName, InData(PostmasterFile.FileName));
        }
    }

    /// <summary>Only after a failed start: finding the socket directories takes as long as a start. False when no file was stale.</summary>
    private async Task<bool> RemoveSocketLocksAsync(CancellationToken cancellationToken)
    {
        var directories = await ReadConfiguredAsync("unix_socket_directories", cancellationToken);
        try
        {
            var removed = directories is null || DataDirectoryProcesses.FindAll(_options.DataDirectory).Count > 0 ? []
                : StaleLockFiles.Remove(_options.DataDirectory, directories, _options.Port, Owner);
            foreach (var file in removed)
            {
                PostgresLog.LockFileRemoved(_logger, _options.NodeName, file);
            }

            return removed.Count > 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The error of the start names the file.
            return false;
        }
    }

    private async Task WaitForBackendsAsync(CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        while (DataDirectoryProcesses.FindAll(_options.DataDirectory) is { Count: > 0 } left)
        {
            if (_time.GetElapsedTime(began) > _options.LeftoverTimeout)
            {
                var pids = string.Join(", ", left.Select(process => process.Pid.ToString(CultureInfo.InvariantCulture)));
                throw Unavailable($"has no postmaster, but processes of it still run: {pids}");
            }

            await Task.Delay(LeftoverPoll, _time, cancellationToken);
        }
    }

    private async Task<string?> RunSqlAsync(string sql, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            return await _sql.ScalarAsync(sql, timeout, cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw Unavailable("does not answer", e);
        }
    }

    private Task<ControlFile> ReadControlAsync(CancellationToken cancellationToken) =>
        ControlFile.ReadAsync(_options.DataDirectory, FindBinDirectory, _time, cancellationToken);

    private string FindBinDirectory() =>
        _options.BinDirectory.Length > 0 ? _options.BinDirectory : PostgresBinaries.Find(PostgresBinaries.ReadMajor(_options.DataDirectory));

    private string FindConfigFile() =>
        _options.ConfigFile.Length > 0 ? _options.ConfigFile : new ConfigFileLocator(_options.DataDirectory).Find();

    private void RememberConfigFile() => new ConfigFileLocator(_options.DataDirectory).Remember(Owner);

    private string InData(string name) => Path.Combine(_options.DataDirectory, name);

    private Task PollDelayAsync(CancellationToken cancellationToken) =>
        Task.Delay(TimeSpan.FromMilliseconds(ProtocolPollMs), _time, cancellationToken);

    private long ElapsedMs(long began) => (long)_time.GetElapsedTime(began).TotalMilliseconds;

    private PgClusterException DiedStarting(int pid)
    {
        // An error goes to callers and into etcd, and a log has the statements of clients.
        var log = LogTail.Read(_options.LogFile, _logOffset);
        PostgresLog.DiedStarting(_logger, _options.NodeName, log);
        return Unavailable(string.Create(CultureInfo.InvariantCulture, $"ended while it was starting (postmaster {pid}){(StartFailure.Find(log) is { } why ? $": {why}" : "")}\nIts log is {_options.LogFile}"));
    }

    private PgClusterException Unavailable(string what, Exception? cause = null) =>
        new(Reason.PostgresUnavailable, $"PostgreSQL of {_options.NodeName} {what}{(cause is null ? "." : $": {Describe(cause)}")}", cause)
        {
            Target = _options.NodeName,
        };

    private static string Describe(Exception cause) =>
        cause is PostgresException postgres ? $"{postgres.SqlState} {postgres.MessageText}" : cause.Message;

    private sealed record Child(ProcessIdentity Identity, Task Exit);
}
