using PgCluster.Engine.Node;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// Stops a primary before the deadline that the previous agent has left, because the software watchdog may be frozen or dead. It acts only
/// if etcd does not respond. Otherwise a round acquires the lease, or stops the server.
/// </summary>
internal sealed class InheritedDeadline(NodeContext node, NodeStepDown stepDown, ISoftwareWatchdog guard)
{
    private const string Why = "the leader lease of the previous agent is expiring, and etcd does not respond";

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
        while (guard.UntilDeadline is { } left && MayWriteWithoutLease)
        {
            var isCutOff = left < AskWithin && !await node.StoreAnswersAsync(StoreTimeout, cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();

            // Meanwhile, the other agents may have confirmed the term, or the previous agent may have extended the deadline.
            if (isCutOff && guard.UntilDeadline < StopWithin && MayWriteWithoutLease)
            {
                await StopAsync(cancellationToken);
                return;
            }

            await Task.Delay(PollInterval, node.Time, cancellationToken);
        }
    }

    private async Task StopAsync(CancellationToken cancellationToken)
    {
        NodeLog.SteppingDown(node.Logger, Why);
        try
        {
            await stepDown.KillAndReleaseAsync(Why, cancellationToken);
        }
        catch (PgClusterException e)
        {
            // A term that was confirmed during the kill cannot be released without etcd.
            node.LogFailure(e);
        }
    }
}
