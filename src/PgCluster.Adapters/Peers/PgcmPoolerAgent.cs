using Grpc.Core;
using PgCluster.Protos.Pgcm;

namespace PgCluster.Adapters.Peers;

/// <summary>
/// A pooler that pgsql-cluster-manager's agent keeps: it is paused and resumed, in whole seconds. That agent does not say how its pooler
/// is, nor where it leads; a pause of its has no name, so that whoever resumes ends it.
/// </summary>
internal sealed class PgcmPoolerAgent(string cluster, PoolerConfig pooler, Peer peer, Failover.FailoverClient agent, TimeProvider time)
{
    // Its proxy follows the key and reloads PgBouncer, and tells nobody when it has: clients that are let through before it would meet a
    // server that is a primary no more.
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(500);

    /// <summary>Whether that agent was there when ours was last asked for.</summary>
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

    /// <summary>Gives its proxy the time that a reload takes; false, because nobody says whether it was enough.</summary>
    public async Task<bool> ConfirmTargetAsync(CancellationToken cancellationToken)
    {
        await Task.Delay(HeadStart, time, cancellationToken);
        return false;
    }

    /// <summary>
    /// A time as that service takes it: whole seconds, never less than was asked for, and never 0, which means at once for a timeout and
    /// never for an expiry.
    /// </summary>
    internal static int Seconds(TimeSpan time) => (int)Math.Clamp(Math.Ceiling(time.TotalSeconds), 1, int.MaxValue);
}
