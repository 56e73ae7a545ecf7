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

    // The server is to be restarted, and neither a refresh nor a start that Pacemaker planned by itself has done that yet.
    private bool _owesRefresh;

    // True from a restart until the server runs as a standby without a recorded failure. Pacemaker may have found the server down
    // meanwhile, and counted a failure, which another refresh must clear.
    private bool _mayHaveFailed;

    /// <summary>Whether this node's server is an old primary that waits to be restarted.</summary>
    /// <param name="own">The server of this node.</param>
    public bool IsDue(PacemakerSnapshot snapshot, PostgresStatus own) =>
        snapshot is { Roles.Primary: { } primary, Report.InMaintenance: false }
        && primary.Node.Name != node.Self.Name
        && own.PostmasterPid == 0
        && (snapshot.Report.LockFile || _owesRefresh)
        && snapshot.Report.Of(node.Self.Name) is { IsOnline: true, InStandby: false };

    /// <summary>Restarts the old primary when that is due. Logs an obstacle only once.</summary>
    public async Task ReconcileAsync(PacemakerSnapshot snapshot, PostgresStatus own, CancellationToken cancellationToken)
    {
        if (own.PostmasterPid != 0)
        {
            _owesRefresh = false;
        }

        // The restarted server runs as a standby now. If Pacemaker counted a failure during the restart, clear it.
        if (_mayHaveFailed && snapshot.Roles is { } roles && own is { Role: NodeRole.Standby, State: NodeState.Running })
        {
            _mayHaveFailed = snapshot.Report.Of(node.Self.Name) is { Failures.Count: > 0 };
            if (_mayHaveFailed)
            {
                await RefreshUnlessStartingAsync(roles, cancellationToken);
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
            await RefreshUnlessStartingAsync(snapshot.Roles!, cancellationToken);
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
        await RefreshUnlessStartingAsync(roles, cancellationToken);
        return detail;
    }

    /// <summary>Leaves a planned start alone. If that start fails, a later round refreshes the resource.</summary>
    private async Task RefreshUnlessStartingAsync(PacemakerRoles roles, CancellationToken cancellationToken)
    {
        if (await node.Pacemaker.IsStartPlannedAsync(roles.Resource.Name, node.Self.Name, cancellationToken))
        {
            return;
        }

        await node.Pacemaker.RefreshAsync(roles.Resource.Name, node.Self.Name, cancellationToken);
        _owesRefresh = false;
    }
}
