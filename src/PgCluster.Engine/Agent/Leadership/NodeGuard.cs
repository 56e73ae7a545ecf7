using Microsoft.Extensions.Logging;
using PgCluster.Engine.Ports;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Has this node's guard started ahead of time, because a takeover must not wait for a process. Beside the agent's looks: a node without a
/// guard must not lead, and everything else it has to do all the same, to stop a server that does not lead above all.
/// </summary>
internal sealed class NodeGuard(ILeaderGuard guard, ILogger logger)
{
    /// <summary>Why this node must not lead as it is; null when it may, as far as is known.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>The latest try to see to it that the guard runs.</summary>
    public Task Ensuring { get; private set; } = Task.CompletedTask;

    /// <summary>Sees to it that the guard runs, unless that is under way; returns at once.</summary>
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
