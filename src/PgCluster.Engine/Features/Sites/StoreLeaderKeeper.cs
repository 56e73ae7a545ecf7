using Microsoft.Extensions.Logging;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Sites;

/// <summary>Applies the <see cref="StoreLeaderRule"/> while this node is the primary.</summary>
internal sealed partial class StoreLeaderKeeper(IAgentBasics node, IStoreView etcd, ILeaseStatus lease)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    // A move delays etcd's writes briefly. This wait doubles while the leader does not stay, as when clusters with different active sites
    // share one etcd.
    private static readonly TimeSpan FirstRespite = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LongestRespite = TimeSpan.FromHours(1);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var respite = FirstRespite;
        while (true)
        {
            await Task.Delay(Interval, node.Time, cancellationToken);
            if (await FindMoveAsync(cancellationToken) is not var (from, to))
            {
                respite = FirstRespite;
                continue;
            }

            try
            {
                await etcd.Store.MoveLeaderAsync(from, to, cancellationToken);
                LogMoved(node.Logger, from, to);
            }
            catch (PgClusterException e)
            {
                LogFailed(node.Logger, to, e.Message);
            }

            await Task.Delay(respite, node.Time, cancellationToken);
            respite = respite * 2 < LongestRespite ? respite * 2 : LongestRespite;
        }
    }

    private async Task<(string From, string To)?> FindMoveAsync(CancellationToken cancellationToken)
    {
        // During an operation, clients may be waiting for etcd. Other programs may depend on the leader of an external etcd.
        if (!lease.IsHeld || etcd.State is not { Lock: null } || !node.Config.Ownership.OwnsEtcd)
        {
            return null;
        }

        try
        {
            return StoreLeaderRule.FindMove(node.Config, node.Self, await etcd.Store.GetHealthAsync(cancellationToken));
        }
        catch (PgClusterException)
        {
            // The rounds report that etcd is unavailable.
            return null;
        }
    }

    [LoggerMessage(2900, LogLevel.Information, "Moved etcd's leader from {From} to {To} at the active site")]
    private static partial void LogMoved(ILogger logger, string from, string to);

    [LoggerMessage(2901, LogLevel.Warning, "Could not move etcd's leader to {To} at the active site: {Error}")]
    private static partial void LogFailed(ILogger logger, string to, string error);
}
