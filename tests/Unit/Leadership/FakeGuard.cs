using PgCluster.Engine.Ports;

namespace PgCluster.Tests.Unit.Leadership;

/// <summary>Remembers the deadline it was given.</summary>
internal sealed class FakeGuard(TimeProvider time) : ISoftwareWatchdog
{
    private readonly long _began = time.GetTimestamp();

    /// <summary>Relative to the start of the test; null when disarmed.</summary>
    public TimeSpan? Deadline { get; set; }

    public int Ensured { get; private set; }

    /// <summary>The behavior of EnsureAsync.</summary>
    public Func<CancellationToken, Task> Start { get; set; } = _ => Task.CompletedTask;

    public bool IsArmed => Deadline is not null;

    public TimeSpan? UntilDeadline => Deadline - time.GetElapsedTime(_began);

    public string Note { get; set; } = "";

    public bool CanFreeze => true;

    /// <summary>Relative to the start of the test; null when unset.</summary>
    public TimeSpan? FreezeDeadline { get; private set; }

    public Task EnsureAsync(CancellationToken cancellationToken)
    {
        Ensured++;
        return Start(cancellationToken);
    }

    public Task ConfirmAsync(int postmaster, CancellationToken cancellationToken) => Task.CompletedTask;

    public void Arm(TimeSpan fromNow) => Deadline = time.GetElapsedTime(_began) + fromNow;

    public void FreezeAfter(TimeSpan? fromNow) => FreezeDeadline = time.GetElapsedTime(_began) + fromNow;

    public void Disarm() => Deadline = null;
}
