using Microsoft.Extensions.Logging;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.Agent;

/// <summary>Restarts the standby when <see cref="LimitRestartRule"/> requires it. The start chooses the values.</summary>
internal sealed partial class LimitRestart(NodeContext node, ServerStart start, Func<bool> isClusterSuspended)
{
    // Reading the facts runs several programs, and a standby may legitimately stay paused or above its primary.
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(5);

    private (int Postmaster, bool IsPaused, long At) _checked;

    public async Task RunIfNeededAsync(CancellationToken cancellationToken)
    {
        var primary = node.LastLeaderReport?.Postgres is { Role: NodeRole.Primary, State: NodeState.Running } leader ? leader : null;
        if (node.Status is not { } server || !MayRestart() || !LimitRestartRule.MayApply(server, primary)
            || ((_checked.Postmaster, _checked.IsPaused) == (server.PostmasterPid, server.ReplayPaused)
                && node.Time.GetElapsedTime(_checked.At) < CheckInterval))
        {
            return;
        }

        _checked = (server.PostmasterPid, server.ReplayPaused, node.Time.GetTimestamp());
        if (LimitRestartRule.Why(server, await node.Server.Configuration.ReadLimitsAsync(cancellationToken), primary) is not { } why)
        {
            return;
        }

        using var gate = await node.EnterAsync(cancellationToken);
        if (MayRestart() && node.Status is { Role: NodeRole.Standby } now && now.PostmasterPid == server.PostmasterPid)
        {
            LogRestarting(node.Logger, why);
            node.Intend(i => i.Restart(server.PostmasterPid));
            await FastShutdown.OrImmediateAsync(node, node.Config.Failover.MigrateTimeout);
            start.AsStandby(CancellationToken.None);
        }
    }

    /// <summary>A standby is needed for the election while there is no leader.</summary>
    private bool MayRestart() => node is { Jobs.Current: null, Lease.IsHeld: false, LeaderlessSince: 0, Intent.StoppedFor: null }
        && !isClusterSuspended() && !node.IsSuspended(node.Self.Name);

    [LoggerMessage(2402, LogLevel.Warning, "Restarting the standby: {Why}")]
    private static partial void LogRestarting(ILogger logger, string why);
}
