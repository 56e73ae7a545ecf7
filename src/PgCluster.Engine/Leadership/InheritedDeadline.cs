using PgCluster.Engine.Node;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// Stops a primary before the deadline that the previous agent has left, because the software watchdog may be frozen or dead. It acts only
/// if etcd does not respond, or names another leader. Otherwise a round can still acquire the lease.
/// </summary>
internal sealed class InheritedDeadline(NodeContext node, NodeStepDown stepDown, ISoftwareWatchdog guard)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan StoreTimeout = TimeSpan.FromSeconds(1);

    // The times before the deadline at which etcd is asked, and at which the server is stopped.
    private static readonly TimeSpan AskWithin = TimeSpan.FromMilliseconds(1300);
    private static readonly TimeSpan StopWithin = TimeSpan.FromMilliseconds(400);

    private bool MayWriteWithoutLease
    {
        get
        {
            var isManaged = node.WaitsFor is null;
            var isHarmless = node.Status is { PostmasterPid: 0 } or { Role: NodeRole.Standby };
            return isManaged && !isHarmless && !node.Lease.IsHeld;
        }
    }

    /// <summary>Returns when the deadline no longer matters, or the server is stopped.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // A standby does not end the loop, because the previous agent may have requested its promotion.
        while (guard.UntilDeadline is { } left && !node.Lease.IsHeld)
        {
            var danger = left < AskWithin && MayWriteWithoutLease ? await FindDangerAsync(cancellationToken) : null;
            cancellationToken.ThrowIfCancellationRequested();

            // Meanwhile, the other agents may have confirmed the term, or the previous agent may have extended the deadline.
            if (danger is not null && guard.UntilDeadline < StopWithin && MayWriteWithoutLease)
            {
                await StopAsync($"the leader lease of the previous agent is expiring, and {danger}", cancellationToken);
                return;
            }

            await Task.Delay(PollInterval, node.Time, cancellationToken);
        }
    }

    /// <summary>Why another node may be the leader; null if etcd names none.</summary>
    /// <remarks>A round cannot be relied on to stop a replaced primary. While etcd is full, it fails before it gets that far.</remarks>
    private async Task<string?> FindDangerAsync(CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(StoreTimeout, node.Time, cancellationToken);
        try
        {
            var leader = await node.Store.GetLeaderAsync(limit.Token);
            return leader is null || leader.Node == node.Self.Name ? null : $"{leader.Node} has become the leader";
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            return "etcd does not respond";
        }
    }

    private async Task StopAsync(string why, CancellationToken cancellationToken)
    {
        NodeLog.SteppingDown(node.Logger, why);
        try
        {
            await stepDown.KillAndReleaseAsync(why, cancellationToken);
        }
        catch (PgClusterException e)
        {
            // A term that was confirmed during the kill cannot be released without etcd.
            node.LogFailure(e);
        }
    }
}
