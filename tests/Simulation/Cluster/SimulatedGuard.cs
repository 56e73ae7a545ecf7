using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>
/// The software watchdog of one boot. It is the host's first process, so after a freeze of the host it acts before PostgreSQL continues,
/// unless it is stalled. See "Limits of the software watchdog" in docs/contributing/leader-election.md.
/// </summary>
internal sealed class SimulatedGuard : ISoftwareWatchdog
{
    private readonly ITimer _deadline;
    private readonly ITimer _freezeDeadline;
    private readonly SimulatedProcess _process;
    private readonly Server _server;
    private bool _isOverdue;
    private bool _isPolling;
    private int _stalls;
    private TimeSpan _killAt;
    private TimeSpan? _freezeAt;
    private SimulatedProcess? _frozen;
    private (TimeSpan At, Postmaster Server)? _abandoned;

    // The standby lease's deadline that a new agent has cleared from the file of a dead watchdog.
    private TimeSpan? _abandonedFreezeAt;

    public SimulatedGuard(Server server)
    {
        var process = server.Host.Spawn("guard");
        (_process, _server) = (process, server);
        _freezeDeadline = process.Clock.CreateTimer(_ => SetOverdue(true), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _deadline = process.Clock.CreateTimer(_ => Kill(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        void Kill()
        {
            IsArmed = false;
            server.Kill("by its guard");
            FreezeAfter(null);
            server.Disk.Write(process, () =>
            {
                if (!IsArmed)
                {
                    server.MarkDeposed();
                }
            });
        }
    }

    public bool IsArmed { get; private set; }

    public TimeSpan? UntilDeadline => (IsArmed ? _killAt : AbandonedAt) - _server.World.Now;

    /// <summary>Called whenever an agent sets the deadline.</summary>
    public Action? OnArmed { get; set; }

    public bool IsKilled { get; private set; }

    public string Note { get; set; } = "";

    public bool CanFreeze => !IsKilled;

    public SimulatedProcess Process => _process;

    /// <summary>True while a stall or its death has made it miss the deadline of the leader lease.</summary>
    public bool HasMissedKill => (_stalls > 0 && IsArmed && _server.World.Now > _killAt) || _server.World.Now > AbandonedAt;

    /// <summary>The same for the standby lease.</summary>
    public bool HasMissedFreeze => _stalls > 0 && _server.World.Now > DueFreezeAt;

    private TimeSpan? DueFreezeAt => _abandonedFreezeAt ?? (IsArmed ? _freezeAt : null);

    private TimeSpan? AbandonedAt => _abandoned is var (at, server) && server == _server.Postmaster ? at : null;

    public void Stall()
    {
        _stalls++;
        _process.Freeze();
    }

    public void Continue()
    {
        _process.Thaw();

        // The stall still counts for 100 ms, in which the watchdog catches up with its deadlines.
        _process.Post(Ms(100), () => _stalls--);
    }

    /// <summary>Nothing enforces the deadlines until an agent starts another watchdog, which reads them from the shared file.</summary>
    public void KillProcess()
    {
        if (!IsKilled)
        {
            IsKilled = true;
            Stall();
        }
    }

    /// <summary>What the constructor of ProcessGuard does when an agent starts.</summary>
    public void Open()
    {
        if (!IsKilled)
        {
            return;
        }

        var abandoned = IsArmed && _server.Postmaster is { } running ? (_killAt, running) : _abandoned;
        var freezeAt = DueFreezeAt;
        Disarm();
        FreezeAfter(null);
        Note = "";
        _abandoned = abandoned;
        _abandonedFreezeAt = freezeAt;
    }

    public Task EnsureAsync(CancellationToken cancellationToken)
    {
        if (IsKilled)
        {
            IsKilled = false;
            Continue();
        }

        return Task.CompletedTask;
    }

    public Task ConfirmAsync(int postmaster, CancellationToken cancellationToken) => Task.CompletedTask;

    public void Arm(TimeSpan fromNow)
    {
        (IsArmed, _killAt) = (true, _server.World.Now + fromNow);
        _abandoned = null;
        _deadline.Change(fromNow > TimeSpan.Zero ? fromNow : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        SetOverdue(_isOverdue);
        OnArmed?.Invoke();
    }

    /// <summary>Sets the deadline of the standby lease. Null removes it, and a time in the past freezes PostgreSQL at once.</summary>
    public void FreezeAfter(TimeSpan? fromNow)
    {
        _freezeAt = _server.World.Now + fromNow;
        _abandonedFreezeAt = null;
        _freezeDeadline.Change(fromNow > TimeSpan.Zero ? fromNow.Value : Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        SetOverdue(fromNow <= TimeSpan.Zero);
    }

    public void Disarm()
    {
        IsArmed = false;
        _abandoned = null;
        _abandonedFreezeAt = null;
        _deadline.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        SetOverdue(_isOverdue);
    }

    /// <summary>Keeps PostgreSQL frozen exactly while the watchdog is armed and the standby lease has expired.</summary>
    private void SetOverdue(bool isOverdue)
    {
        _isOverdue = isOverdue;
        var wanted = isOverdue && IsArmed ? _server.Postmaster?.Process : null;
        if (wanted != _frozen)
        {
            _server.Say(wanted is null ? "no longer frozen by its guard" : "frozen by its guard");
            _frozen?.Thaw();
            _frozen = wanted;
            _frozen?.Freeze();
        }

        // Another program may start a new postmaster while the lease is expired, so the watchdog keeps checking.
        if (isOverdue && IsArmed && !_isPolling)
        {
            _isPolling = true;
            _process.Post(Ms(20), () =>
            {
                _isPolling = false;
                SetOverdue(_isOverdue);
            });
        }
    }
}
