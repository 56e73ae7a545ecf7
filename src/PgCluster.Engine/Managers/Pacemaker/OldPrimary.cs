using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Restarts an old primary as a standby. Pacemaker's resource agent (ocf:heartbeat:pgsql) leaves a lock file on a primary that was not the
/// last server to stop, even in a planned failover, and does not start that server while the file exists. Removing the file is safe if the
/// new primary has all of the old primary's WAL. A refresh of the resource then makes Pacemaker start the server.
/// </summary>
internal sealed class OldPrimary(PacemakerContext node)
{
    private string? _loggedObstacle;

    // True from the request for a restart until the resource is refreshed or the server runs.
    private bool _owesRefresh;

    // True from a restart until the server runs without a recorded failure, or a failed start has been retried. Pacemaker may have found
    // the server down meanwhile, or failed to start it, and counted a failure, which another refresh must clear.
    private bool _mayHaveFailed;

    /// <summary>Restarts the old primary when that is due. Logs an obstacle only once.</summary>
    public async Task ReconcileAsync(PacemakerSnapshot snapshot, PostgresStatus own, CancellationToken cancellationToken)
    {
        if (snapshot.Roles is { } roles && own.State == NodeState.Running)
        {
            // The server is back. If Pacemaker counted a failure during the restart, clear it.
            _owesRefresh = false;
            _mayHaveFailed = own.Role == NodeRole.Standby && HasFailedSinceRestart(snapshot);
            if (_mayHaveFailed)
            {
                await TryRefreshAsync(roles, cancellationToken);
            }
        }

        var keepsLockFile = snapshot.Report.LockFile && !node.Config.Pacemaker.ClearLockFile;
        if (keepsLockFile || !IsDue(snapshot, own))
        {
            _loggedObstacle = null;
            return;
        }

        if (!snapshot.Report.LockFile)
        {
            await ContinueRestartAsync(snapshot.Roles!, cancellationToken);
            return;
        }

        var primary = snapshot.Roles!.Primary!.Node.Name;
        if (node.Config.Nodes.FirstOrDefault(n => n.Name == primary) is not { } known)
        {
            return;
        }

        try
        {
            await SettleAsync(snapshot.Roles, new UpstreamAddress(known.Name, known.Host, known.Port), cancellationToken);
            _loggedObstacle = null;
        }
        catch (PgClusterException e) when (e.Reason == Reason.NodeNeeded)
        {
            if (_loggedObstacle != e.Message)
            {
                _loggedObstacle = e.Message;
                PacemakerLog.NeedsRepair(node.Logger, primary, e.Message);
            }
        }
    }

    /// <summary>Removes the lock file of a server that has not diverged, and has Pacemaker retry. Returns the step's detail.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNeeded"/>: the server needs a repair; nothing was changed.</exception>
    public async Task<string> SettleAsync(PacemakerRoles roles, UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var detail = "there was no lock file to remove";
        if (node.Pacemaker.HasLockFile(roles.Resource.TemporaryDirectory))
        {
            var plan = RejoinRule.Decide(await node.Server.StandbySource.InspectAsync(upstream, cancellationToken), new RejoinOptions());
            if (plan.Method != RejoinMethod.Follow)
            {
                throw new PgClusterException(
                    Reason.NodeNeeded,
                    $"{node.Self.Name} cannot replicate from {upstream.Name} without a repair: {plan.Why}; run Repair-PgClusterNode")
                    {
                        Target = node.Self.Name
                    };
            }

            node.Pacemaker.RemoveLockFile(roles.Resource.TemporaryDirectory);
            PacemakerLog.LockFileRemoved(node.Logger, upstream.Name, plan.Why);
            detail = $"the old primary's lock file was removed because {plan.Why}";
        }

        _owesRefresh = true;
        _mayHaveFailed = true;
        await ContinueRestartAsync(roles, cancellationToken);
        return detail;
    }

    /// <summary>Whether this node's server is an old primary that waits to be restarted.</summary>
    /// <param name="own">The server of this node.</param>
    private bool IsDue(PacemakerSnapshot snapshot, PostgresStatus own) =>
        snapshot is { Roles.Primary: { } primary, Report.InMaintenance: false }
        && primary.Node.Name != node.Self.Name
        && own.PostmasterPid == 0
        && (snapshot.Report.LockFile || _owesRefresh || HasFailedSinceRestart(snapshot))
        && snapshot.Report.Of(node.Self.Name) is { IsOnline: true, InStandby: false };

    private bool HasFailedSinceRestart(PacemakerSnapshot snapshot) =>
        _mayHaveFailed && snapshot.Report.Of(node.Self.Name) is { Failures.Count: > 0 };

    /// <summary>Makes the pending refresh, or else the only retry.</summary>
    private async Task ContinueRestartAsync(PacemakerRoles roles, CancellationToken cancellationToken)
    {
        if (!await TryRefreshAsync(roles, cancellationToken))
        {
            return;
        }

        if (_owesRefresh)
        {
            _owesRefresh = false;
        }
        else
        {
            _mayHaveFailed = false;
        }
    }

    /// <summary>False if Pacemaker has planned a start, which a refresh must not meet.</summary>
    private async Task<bool> TryRefreshAsync(PacemakerRoles roles, CancellationToken cancellationToken)
    {
        try
        {
            if (await node.Pacemaker.IsStartPlannedAsync(roles.Resource.Name, node.Self.Name, cancellationToken))
            {
                return false;
            }
        }
        catch (PgClusterException e)
        {
            // A refresh rarely meets a start, but without one the server may stay down.
            PacemakerLog.PlanUnknown(node.Logger, e.Message);
        }

        await node.Pacemaker.RefreshAsync(roles.Resource.Name, node.Self.Name, cancellationToken);
        return true;
    }
}
