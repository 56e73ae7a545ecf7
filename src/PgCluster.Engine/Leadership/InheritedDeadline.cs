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
    private static readonly TimeSpan Margin = TimeSpan.FromMilliseconds(300);

    private bool MayWriteWithoutLease
    {
        get
        {
            var isManaged = node.WaitsFor is null;
            var isHarmless = node.Status is { PostmasterPid: 0 } or { Role: NodeRole.Standby };
            return isManaged && !isHarmless && !node.Lease.IsHeld;
        }
    }

    private bool IsNear => guard.UntilDeadline < StoreTimeout + Margin;

    /// <summary>Returns when the deadline no longer matters, or the server is stopped.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (guard.UntilDeadline is not null && MayWriteWithoutLease)
        {
            if (!IsNear)
            {
                await Task.Delay(PollInterval, node.Time, cancellationToken);
                continue;
            }

            // Wait for the whole timeout even if etcd refuses at once, because the other agents can still confirm the term.
            var storeAnswers = node.StoreAnswersAsync(StoreTimeout, cancellationToken);
            await Task.Delay(StoreTimeout, node.Time, cancellationToken);
            if (!await storeAnswers && IsNear && MayWriteWithoutLease)
            {
                NodeLog.SteppingDown(node.Logger, Why);
                await stepDown.KillAndReleaseAsync(Why, cancellationToken);
                return;
            }
        }
    }
}
