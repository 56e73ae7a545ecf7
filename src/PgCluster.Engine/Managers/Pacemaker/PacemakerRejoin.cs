using System.Globalization;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Rejoins a server as a standby when it must be rewound or reinitialized. Pacemaker runs nothing on the node meanwhile, and starts the
/// server at the end.
/// </summary>
internal sealed class PacemakerRejoin(PacemakerContext node, PendingCleanups cleanups, OldPrimary oldPrimary)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>See <see cref="ICommonNodeAgent.RejoinAsync"/>.</summary>
    public async Task<RejoinOutcome> RunAsync(
        OperationToken operation, UpstreamAddress upstream, RejoinOrder order, CancellationToken cancellationToken)
    {
        var roles = await node.RolesAsync(cancellationToken);
        if (roles.Primary?.Node.Name != upstream.Name)
        {
            throw new PgClusterException(Reason.PlanStale, $"Pacemaker now reports {roles.Primary?.Node.Name ?? "no node"} as the primary")
            {
                Target = node.Self.Name
            };
        }

        var situation = await node.Server.StandbySource.InspectAsync(upstream, cancellationToken);
        var plan = RejoinRule.Decide(situation, order.Options);
        ThrowIfPacemakerIsIdle(node.Seen!.Report);
        if (order.Against(plan) is { } against)
        {
            throw new PgClusterException(Reason.PlanStale, $"{node.Self.Name}: {against}") { Target = node.Self.Name };
        }

        if (plan.Method == RejoinMethod.Follow)
        {
            await oldPrimary.SettleAsync(roles, upstream, cancellationToken);
            return new RejoinOutcome(RejoinMethod.Follow, null);
        }

        PacemakerLog.Rejoining(node.Logger, upstream.Name, plan.Method, plan.Why);
        var standby = new PendingCleanup(CleanupKind.Standby, node.Self.Name, operation.LockKey, operation.LockRevision);
        await cleanups.DoAsync(standby, cancellationToken);
        try
        {
            await WaitAsync("stop", s => s.PostmasterPid == 0, cancellationToken);
            return await RepairAndStartAsync(plan, upstream, order.MayClone, roles.Resource, standby, cancellationToken);
        }
        catch (PgClusterException)
        {
            // The lock file keeps Pacemaker from starting a server that was not repaired.
            await cleanups.RevertAsync(standby, cancellationToken);
            throw;
        }
    }

    private async Task<RejoinOutcome> RepairAndStartAsync(
        RejoinPlan plan, UpstreamAddress upstream, bool mayClone, PgsqlResource resource, PendingCleanup standby,
        CancellationToken cancellationToken)
    {
        if (plan.Method == RejoinMethod.Rewind && await RewindAsync(plan, upstream, mayClone, resource, cancellationToken) is { } rewound)
        {
            await StartAsync(resource, standby, cancellationToken);
            return new RejoinOutcome(RejoinMethod.Rewind, rewound.KeptDirectory);
        }

        var cloned = await node.Server.StandbySource.CloneAsync(
            upstream, plan.KeepCopy, ct => StartAsync(resource, standby, ct), cancellationToken);
        return new RejoinOutcome(RejoinMethod.Clone, cloned.KeptDirectory) { Source = cloned.Source };
    }

    /// <summary>Null when the rewind failed and a base backup is allowed instead.</summary>
    private async Task<RejoinResult?> RewindAsync(
        RejoinPlan plan, UpstreamAddress upstream, bool mayClone, PgsqlResource resource, CancellationToken cancellationToken)
    {
        // The resource agent removes its lock file if the server was the last in its partition. Without the file, it would start a
        // half-rewound server if this agent died.
        node.Pacemaker.CreateLockFile(resource.TemporaryDirectory);
        try
        {
            return await node.Server.StandbySource.RewindAsync(upstream, plan.KeepCopy, cancellationToken);
        }
        catch (PgClusterException e) when (mayClone)
        {
            PacemakerLog.RewindFailed(node.Logger, e.Message);
            return null;
        }
    }

    /// <summary>Removes the lock file and the standby mode that keep the server down, and waits until Pacemaker has started it.</summary>
    private async Task StartAsync(PgsqlResource resource, PendingCleanup standby, CancellationToken cancellationToken)
    {
        node.Pacemaker.RemoveLockFile(resource.TemporaryDirectory);

        // In standby mode, the refresh cannot meet a start.
        await node.Pacemaker.RefreshAsync(resource.Name, node.Self.Name, cancellationToken);
        await cleanups.RevertAsync(standby, cancellationToken);
        await WaitAsync("start", s => s.State == NodeState.Running, cancellationToken);
    }

    /// <summary>Maintenance mode or standby mode may have begun since planning.</summary>
    private void ThrowIfPacemakerIsIdle(PacemakerReport seen)
    {
        if (seen.InMaintenance || seen.Of(node.Self.Name) is { InStandby: true })
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"Pacemaker would no longer start the server of {node.Self.Name}: "
                    + $"{(seen.InMaintenance ? "it is in maintenance mode" : "the node is in standby mode")}") { Target = node.Self.Name };
        }
    }

    /// <summary>
    /// Waits for a Pacemaker action. A starting server has no time limit, unless Pacemaker reports a failure or is in maintenance mode.
    /// </summary>
    /// <param name="action">Pacemaker's name for the action.</param>
    /// <param name="isComplete">True when the action is complete.</param>
    private async Task WaitAsync(string action, Func<PostgresStatus, bool> isComplete, CancellationToken cancellationToken)
    {
        var timeout = node.Config.Failover.FollowTimeout;
        var began = node.Time.GetTimestamp();
        for (var status = await node.ProbeAsync(cancellationToken); !isComplete(status); status = await node.ProbeAsync(cancellationToken))
        {
            if (node.Time.GetElapsedTime(began) > timeout)
            {
                var seen = (await node.LookAsync(cancellationToken)).Report;
                var member = seen.Of(node.Self.Name);

                // The timeout has passed. A server in recovery gets another period, unless Pacemaker has stopped acting on it.
                if (status.State != NodeState.Starting || seen.InMaintenance || member?.Failures.ContainsKey(action) == true)
                {
                    throw new PgClusterException(Reason.StepTimeout, string.Create(
                        CultureInfo.InvariantCulture,
                        $"Pacemaker did not {action} the server of {node.Self.Name} within {timeout.TotalSeconds:0.###} s: "
                            + $"{seen.Error ?? (seen.InMaintenance ? "it is in maintenance mode" : member?.Evidence)}"))
                    {
                        Target = node.Self.Name
                    };
                }

                began = node.Time.GetTimestamp();
            }

            await Task.Delay(PollInterval, node.Time, cancellationToken);
        }
    }
}
