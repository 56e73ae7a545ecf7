using System.Globalization;
using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;

namespace PgCluster.Adapters.Guard;

/// <summary>The agent's side of its guard: starts it when it is not there, and writes the deadline it goes by.</summary>
internal sealed partial class ProcessGuard : ILeaderGuard, IDisposable
{
    private static readonly TimeSpan StartBudget = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(5);

    private readonly IReadOnlyList<string> _command;
    private readonly string _dataDirectory;
    private readonly string _logFile;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly SemaphoreSlim _gate = new(1, 1);
    private readonly GuardFile _opened;
    private volatile GuardFile _file;
    private string _path;
    private bool _watchdogRequired;

    /// <summary>Opens the guard of a data directory; starts nothing yet.</summary>
    /// <param name="command">The program and its first arguments, before the data directory: what runs <see cref="GuardLoop"/>.</param>
    /// <param name="logFile">Where the guard says what it did.</param>
    /// <param name="time">The clock of waits.</param>
    /// <param name="runtimeDirectory">Where the guard's file is; empty for beside the data directory.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: that file cannot be written.</exception>
    public ProcessGuard(
        IReadOnlyList<string> command, string dataDirectory, string logFile, TimeProvider time, ILogger<ProcessGuard> logger,
        string runtimeDirectory = "")
    {
        _command = command;
        _dataDirectory = dataDirectory;
        _logFile = logFile;
        _time = time;
        _logger = logger;
        _path = GuardFile.PathOf(dataDirectory, runtimeDirectory);
        try
        {
            if (runtimeDirectory.Length > 0)
            {
                PrivateDirectory.Create(runtimeDirectory, null);
            }

            _file = _opened = GuardFile.Open(_path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration,
                $"the agent cannot write its guard's file {_path}: {e.Message}; set agent.handoff_directory to a directory of "
                    + $"the agent's user",
                e);
        }

        // A deadline that no guard looks at is of an earlier start of the machine.
        if (!_file.Guard.IsRunning)
        {
            _file.Deadline = 0;
        }

        JoinGuardBeside();
    }

    /// <summary>Says which watchdog the guard is to use; also one that runs already.</summary>
    /// <param name="mode">Whether.</param>
    /// <param name="device">The device.</param>
    /// <param name="timing">When the machine has to have been reset.</param>
    public void UseWatchdog(WatchdogMode mode, string device, LeaderTiming timing)
    {
        _watchdogRequired = mode == WatchdogMode.Required;
        _file.WatchdogMargin = timing.SafetyMargin;
        _file.WatchdogLimit = timing.TimeToLive * 2 / 3;
        _file.WatchdogDevice = mode == WatchdogMode.Off ? "" : device;
    }

    public bool IsArmed => _file.Deadline > 0;

    public async Task EnsureAsync(CancellationToken cancellationToken)
    {
        if (!_file.Guard.IsRunning)
        {
            await StartAsync(cancellationToken);
        }

        var began = _time.GetTimestamp();
        while (_watchdogRequired && _file.Watchdog != WatchdogState.Usable)
        {
            if (_file.Watchdog == WatchdogState.Unusable || _time.GetElapsedTime(began) > StartBudget)
            {
                throw new PgClusterException(
                    Reason.NotSupportedHere,
                    $"leader.watchdog is required, and {_file.WatchdogDevice} cannot be used, so this node must not lead; "
                        + $"{_logFile} says why");
            }

            await Task.Delay(Poll, _time, cancellationToken);
        }
    }

    public void Arm(TimeSpan fromNow) =>
        _file.Deadline = BootClock.NowNanoseconds + Math.Max(1, (long)(fromNow.TotalSeconds * 1_000_000_000));

    public void Disarm() => _file.Deadline = 0;

    /// <summary>Lets go; the guard goes on.</summary>
    public void Dispose()
    {
        _file.Dispose();
        _opened.Dispose();
        _gate.Dispose();
    }

    private async Task StartAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (_file.Guard.IsRunning || JoinGuardBeside())
            {
                return;
            }

            var command = new ProgramCommand(_command[0], [.. _command.Skip(1), _dataDirectory])
            {
                WorkingDirectory = "/",
                Environment = new Dictionary<string, string?> { [GuardLoop.FileVariable] = _path },
            };
            using var process = await DetachedProcess.StartAsync(command, _logFile, cancellationToken);
            var began = _time.GetTimestamp();
            while (!_file.Guard.IsRunning)
            {
                if (process.HasExited || _time.GetElapsedTime(began) > StartBudget)
                {
                    throw new PgClusterException(
                        Reason.MissingProgram,
                        string.Create(CultureInfo.InvariantCulture, $"the guard of {_dataDirectory} did not start; {_logFile} says why"));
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
    /// Continues with the guard of an earlier version, which reads the file beside the data directory. It has that agent's last deadline,
    /// and would kill the server if this agent wrote its deadlines elsewhere.
    /// </summary>
    private bool JoinGuardBeside()
    {
        if (_path == GuardFile.PathOf(_dataDirectory) || GuardFile.OpenBesideIfInUse(_dataDirectory) is not { } beside)
        {
            return false;
        }

        if (_file.WatchdogLimit > TimeSpan.Zero)
        {
            (beside.WatchdogMargin, beside.WatchdogLimit, beside.WatchdogDevice) =
                (_file.WatchdogMargin, _file.WatchdogLimit, _file.WatchdogDevice);
        }

        (_file, _path) = (beside, GuardFile.PathOf(_dataDirectory));
        _opened.Deadline = 0;
        return true;
    }

    [LoggerMessage(3101, LogLevel.Information, "The guard of {DataDirectory} runs as process {Pid}")]
    private partial void LogStarted(string dataDirectory, int pid);
}
