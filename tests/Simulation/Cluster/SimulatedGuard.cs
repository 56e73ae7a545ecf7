using PgCluster.Engine.Ports;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>
/// The guard of one boot. It is the host's first process, so after a freeze of the host it acts before PostgreSQL continues. A real
/// guard races with PostgreSQL then: see "Limits of the software watchdog" in docs/explanation/leader-election.md.
/// </summary>
internal sealed class SimulatedGuard : ISoftwareWatchdog
{
    private readonly ITimer _deadline;

    public SimulatedGuard(Server server)
    {
        var process = server.Host.Spawn("guard");
        _deadline = process.Clock.CreateTimer(_ => Kill(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        void Kill()
        {
            IsArmed = false;
            server.Kill("by its guard");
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

    public Task EnsureAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Arm(TimeSpan fromNow)
    {
        IsArmed = true;
        _deadline.Change(fromNow > TimeSpan.Zero ? fromNow : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    public void Disarm()
    {
        IsArmed = false;
        _deadline.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
