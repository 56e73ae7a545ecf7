using Grpc.Core;
using PgCluster.Protos.Pgcm;

namespace PgCluster.Adapters.Peers;

/// <summary>
/// Pauses and resumes a pooler through pgsql-cluster-manager's agent, with times in whole seconds. That agent reports neither the pooler's
/// state nor its target. Its pauses have no id, so any caller can resume the pooler.
/// </summary>
internal sealed class PgcmPoolerAgent(string cluster, PoolerConfig pooler, Peer peer, Failover.FailoverClient agent, TimeProvider time)
{
    // Its proxy reloads PgBouncer when the etcd key changes, without confirmation. Clients that are resumed before the reload would reach
    // the former primary.
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(500);

    /// <summary>True if the last call to PgCluster's services found pgsql-cluster-manager's agent instead.</summary>
    public bool IsThere => peer.IsPgcm;

    public PoolerInfo Describe() => new()
    {
        Cluster = cluster,
        Name = pooler.Name,
        Host = pooler.Host,
        Port = pooler.Port,
        Node = pooler.Node.Length > 0 ? pooler.Node : null,
        Keeper = pooler.Keeper.ToString(),
        IsPgcm = true,
        State = PoolerState.Active,
        Evidence =
            "the pooler is assumed to be active: its pgsql-cluster-manager agent responds, but reports neither the pause state nor the "
                + "server that the pooler points to",
    };

    public async Task<PgCluster.PauseLease> PauseAsync(
        string leaseId, string holder, TimeSpan timeout, TimeSpan expiry, CancellationToken cancellationToken)
    {
        var request = new PauseRequest { Timeout = Seconds(timeout), Expiry = Seconds(expiry) };
        try
        {
            var paused = await agent.pauseAsync(request, cancellationToken: cancellationToken);
            return new PgCluster.PauseLease
            {
                Id = leaseId,
                Pooler = pooler.Name,
                Holder = holder,
                CreatedAt = paused.CreatedAt?.ToDateTimeOffset() ?? time.GetUtcNow(),
                ExpiresAt = paused.ExpiresAt?.ToDateTimeOffset() ?? time.GetUtcNow() + TimeSpan.FromSeconds(request.Expiry),
            };
        }
        catch (PgClusterException e) when (e.InnerException is RpcException { StatusCode: StatusCode.DeadlineExceeded })
        {
            throw new PgClusterException(
                Reason.PauseTimeout, $"the pgsql-cluster-manager agent did not pause {pooler.Name} within {request.Timeout} s",
                e) { Target = pooler.Name };
        }
    }

    public async Task<bool> ResumeAsync(CancellationToken cancellationToken)
    {
        await agent.resumeAsync(new Empty(), cancellationToken: cancellationToken);
        return true;
    }

    /// <summary>Allows the proxy time for a reload. Returns false, because the reload cannot be confirmed.</summary>
    public async Task<bool> ConfirmTargetAsync(CancellationToken cancellationToken)
    {
        await Task.Delay(HeadStart, time, cancellationToken);
        return false;
    }

    /// <summary>Rounds up to whole seconds, at least 1. The service reads 0 as an immediate timeout, or as no expiry.</summary>
    internal static int Seconds(TimeSpan time) => (int)Math.Clamp(Math.Ceiling(time.TotalSeconds), 1, int.MaxValue);
}
