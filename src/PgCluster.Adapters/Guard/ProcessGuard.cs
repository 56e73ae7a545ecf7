using System.Globalization;
using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Leadership;

namespace PgCluster.Adapters.Guard;

/// <summary>The agent's side of the software watchdog: starts the process if it is not running, and writes its deadline.</summary>
internal sealed partial class ProcessGuard : ISoftwareWatchdog, IDisposable
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(5);

    private readonly IReadOnlyList<string> _command;
    private readonly string _dataDirectory;
    private readonly string _logFile;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly SemaphoreSlim _gate = new(1, 1);

    // _opened is the file that the constructor has opened. _file is the same one, unless a legacy software watchdog was adopted.
    private readonly SoftwareWatchdogFile _opened;
    private volatile SoftwareWatchdogFile _file;
    private string _path;
    private bool _watchdogRequired;

    /// <summary>Opens the shared file of a data directory. Does not start the process.</summary>
    /// <param name="command">
    /// The program that runs <see cref="SoftwareWatchdogLoop"/>, and the arguments that precede the data directory.
    /// </param>
    /// <param name="logFile">The log file of the software watchdog.</param>
    /// <param name="time">The clock for waits.</param>
    /// <param name="runtimeDirectory">The directory of the shared file; empty to put it next to the data directory.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the shared file is not writable.</exception>
    public ProcessGuard(
        IReadOnlyList<string> command, string dataDirectory, string logFile, TimeProvider time, ILogger<ProcessGuard> logger,
        string runtimeDirectory = "")
    {
        _command = command;
        _dataDirectory = dataDirectory;
        _logFile = logFile;
        _time = time;
        _logger = logger;
        _path = SoftwareWatchdogFile.PathOf(dataDirectory, runtimeDirectory);
        using var root = DaemonRights.AsRoot();
        try
        {
            if (runtimeDirectory.Length > 0)
            {
                PrivateDirectory.Create(runtimeDirectory, null);
            }

            _file = _opened = SoftwareWatchdogFile.Open(_path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration,
                $"could not write the software watchdog's file {_path}: {e.Message}; set agent.handoff_directory to a directory that the "
                    + $"agent's user owns",
                e);
        }

        // A deadline without a running software watchdog is left over from before a reboot, unless its server is still running.
        if (!_file.Guard.IsRunning)
        {
            _file.AbandonDeadline();
            _file.FreezeDeadline = 0;
            _file.Note = "";
        }

        AdoptLegacyGuard();
    }

    /// <summary>Configures the watchdog device. Also applies to a software watchdog that is already running.</summary>
    /// <param name="mode">The value of leader.watchdog.</param>
    /// <param name="device">The path of the device.</param>
    /// <param name="timing">Determines the time by which the device must have reset the host.</param>
    public void UseWatchdog(WatchdogMode mode, string device, LeaderTiming timing)
    {
        _watchdogRequired = mode == WatchdogMode.Required;
        _file.WatchdogMargin = timing.SafetyMargin;
        _file.WatchdogLimit = timing.TimeToLive * 2 / 3;
        _file.WatchdogDevice = mode == WatchdogMode.Off ? "" : device;
    }

    public bool IsArmed => _file.Deadline > 0;

    public TimeSpan? UntilDeadline
    {
        get
        {
            var deadline = Math.Max(_file.Deadline, _file.AbandonedDeadline);
            return deadline > 0 ? TimeSpan.FromTicks((deadline - BootClock.NowNanoseconds) / TimeSpan.NanosecondsPerTick) : null;
        }
    }

    public string Note { get => _file.Note; set => _file.Note = value; }

    public bool CanFreeze => _file.HasCurrentGuard;

    /// <summary>The running postmaster that the software watchdog fences; null if it knows none.</summary>
    public ProcessIdentity? Postmaster => _file.HasCurrentGuard && _file.Postmaster is { IsRunning: true } known ? known : null;

    public async Task EnsureAsync(CancellationToken cancellationToken)
    {
        if (!_file.HasCurrentGuard)
        {
            await StartAsync(cancellationToken);
        }

        var began = _time.GetTimestamp();
        while (_watchdogRequired && _file.Watchdog != WatchdogState.Usable)
        {
            if (_file.Watchdog == WatchdogState.Unusable || _time.GetElapsedTime(began) > StartTimeout)
            {
                throw new PgClusterException(
                    Reason.NotSupportedHere,
                    $"leader.watchdog is required, but {_file.WatchdogDevice} cannot be used; see {_logFile}");
            }

            await Task.Delay(Poll, _time, cancellationToken);
        }
    }

    public async Task ConfirmAsync(int postmaster, CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        while (ProcessIdentity.Find(postmaster) is { IsRunning: true } expected && _file.Postmaster != expected)
        {
            if (_time.GetElapsedTime(began) > StartTimeout)
            {
                throw new PgClusterException(Reason.NotSupportedHere, string.Create(
                    CultureInfo.InvariantCulture,
                    $"the software watchdog does not find postmaster {postmaster} in {_dataDirectory}; restart PostgreSQL on this node"));
            }

            _file.IsSearchRequested = true;
            await Task.Delay(Poll, _time, cancellationToken);
        }
    }

    public void Arm(TimeSpan fromNow) => _file.Arm(DeadlineIn(fromNow));

    public void FreezeAfter(TimeSpan? fromNow) => _file.FreezeDeadline = fromNow is { } left ? DeadlineIn(left) : 0;

    public void Disarm() => _file.Disarm();

    /// <summary>Closes the shared file. The software watchdog keeps running.</summary>
    public void Dispose()
    {
        _file.Dispose();
        _opened.Dispose();
        _gate.Dispose();
    }

    private static long DeadlineIn(TimeSpan fromNow) =>
        BootClock.NowNanoseconds + Math.Max(1, (long)(fromNow.TotalSeconds * 1_000_000_000));

    private async Task StartAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            // A software watchdog may run already, with this file or with the legacy one. AdoptLegacyGuard points _file to the latter.
            if (_file.Guard.IsRunning || AdoptLegacyGuard())
            {
                if (_file.HasCurrentGuard)
                {
                    return;
                }

                // A software watchdog exits, and closes the watchdog device, when the file no longer names it. Its deadline stays.
                var outdated = _file.Guard;
                _file.Guard = default;
                await outdated.WaitForExitAsync(_time, cancellationToken).WaitAsync(StartTimeout, _time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            var command = new ProgramCommand(_command[0], [.. _command.Skip(1), _dataDirectory])
            {
                WorkingDirectory = "/",
                Environment = new Dictionary<string, string?> { [SoftwareWatchdogLoop.FileVariable] = _path },
            };
            using var process = await LaunchAsync(command, cancellationToken);
            var began = _time.GetTimestamp();
            while (!_file.Guard.IsRunning)
            {
                if (process.HasExited || _time.GetElapsedTime(began) > StartTimeout)
                {
                    throw new PgClusterException(
                        Reason.MissingProgram,
                        string.Create(
                            CultureInfo.InvariantCulture, $"the software watchdog for {_dataDirectory} did not start; see {_logFile}"));
                }

                await Task.Delay(Poll, _time, cancellationToken);
            }

            LogStarted(_dataDirectory, _file.Guard.Pid);
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>
    /// An agent that runs as root starts the software watchdog as root, which the watchdog device requires. It opens the log as the
    /// server's user, and passes that open file through /proc.
    /// </summary>
    private async Task<System.Diagnostics.Process> LaunchAsync(ProgramCommand command, CancellationToken cancellationToken)
    {
        // The agent does not act as another user, so it has no privileges to switch.
        if (DaemonRights.CurrentUser is null)
        {
            return await DetachedProcess.StartAsync(command, _logFile, cancellationToken);
        }

        await using var log = OpenLog();
        var opened = FormattableString.Invariant($"/proc/{Environment.ProcessId}/fd/{log.SafeFileHandle.DangerousGetHandle()}");
        using var root = DaemonRights.AsRoot();
        return await DetachedProcess.StartAsync(command, opened, cancellationToken);
    }

    private FileStream OpenLog()
    {
        var options = new FileStreamOptions { Mode = FileMode.Append, Access = FileAccess.Write, Share = FileShare.ReadWrite };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = ServerInstance.PrivateFile;
        }

        try
        {
            return new FileStream(_logFile, options);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The server must be fenced even without a log. Its next start reports the file.
            return new FileStream("/dev/null", options);
        }
    }

    /// <summary>
    /// Adopts a software watchdog of version 0.1.0, which reads the file next to the data directory. It holds the previous agent's last
    /// deadline, and would kill the server if this agent wrote its deadlines elsewhere.
    /// </summary>
    private bool AdoptLegacyGuard()
    {
        if (_path == SoftwareWatchdogFile.PathOf(_dataDirectory)
            || SoftwareWatchdogFile.OpenLegacyIfInUse(_dataDirectory) is not { } legacy)
        {
            return false;
        }

        // A limit shows that UseWatchdog has written the device's settings to the current file. They move to the legacy one.
        if (_file.WatchdogLimit > TimeSpan.Zero)
        {
            legacy.WatchdogMargin = _file.WatchdogMargin;
            legacy.WatchdogLimit = _file.WatchdogLimit;
            legacy.WatchdogDevice = _file.WatchdogDevice;
        }

        _file = legacy;
        _path = SoftwareWatchdogFile.PathOf(_dataDirectory);
        _opened.Deadline = 0;
        return true;
    }

    [LoggerMessage(3101, LogLevel.Information, "Started the software watchdog for {DataDirectory} as process {Pid}")]
    private partial void LogStarted(string dataDirectory, int pid);
}
