using Microsoft.Extensions.Logging;
using PgCluster.Engine.Ports;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Starts this node's software watchdog in advance, so that a failover does not wait for a process to start. It runs in the background: a
/// node without a watchdog must not become the leader, but must still do its other work, above all stop a primary that is not the leader.
/// </summary>
internal sealed class WatchdogStarter(ISoftwareWatchdog guard, ILogger logger)
{
    /// <summary>Why this node cannot become the leader; null if no obstacle is known.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>The latest attempt to start the watchdog.</summary>
    public Task Ensuring { get; private set; } = Task.CompletedTask;

    /// <summary>Starts the watchdog if necessary, unless an attempt is in progress. Returns immediately.</summary>
    public void Ensure(CancellationToken cancellationToken)
    {
        if (Ensuring.IsCompleted)
        {
            Ensuring = EnsureAsync(cancellationToken);
        }
    }

    private async Task EnsureAsync(CancellationToken cancellationToken)
    {
        var ensured = guard.EnsureAsync(cancellationToken);
        await ensured.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var why = ensured.Exception?.InnerException?.Message;
        if (why is not null && why != Obstacle)
        {
            NodeLog.CannotLead(logger, why);
        }

        Obstacle = why;
    }
}
