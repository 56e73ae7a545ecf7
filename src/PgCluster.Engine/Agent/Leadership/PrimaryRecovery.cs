using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Applies <see cref="CrashRule"/> to a primary that is down, and starts it in place if its WAL is complete.</summary>
internal sealed class PrimaryRecovery(
    NodeContext node, NodeLeader leader, NodeStepDown stepDown, ServerStart start, PrimaryStartCheck check)
{
    // When the server was started in place after a crash.
    private readonly List<long> _restarts = [];

    /// <summary>True when the probe shows a crash, and what the previous round found is enough to decide for a failover.</summary>
    public bool ReleasesAtOnce(PostgresStatus server) =>
        leader.LastServing is { } last && NodeRule.HasCrashed(server, last.Server.PostmasterPid) && !node.Intent.StoppedByAgent
        && node.Lease is { IsHeld: true, Enforced: true } && ReleasesLeadership(last.Policy);

    public bool ReleasesLeadership(SynchronousPolicyRecord? policy) => CrashRule.ReleasesLeadership(
        node.Config, node.Self, policy, leader.LastServing?.Server, _restarts.Select(restart => node.Time.GetElapsedTime(restart)));

    /// <summary>Takes up the lease that a previous agent of this node held. False when that is refused.</summary>
    public async Task<bool> EnsureLeaseAsync(PostgresStatus server, CancellationToken cancellationToken) =>
        node.Lease.IsHeld || await leader.LeadAsync(server, cancellationToken);

    /// <summary>No node leads, and the stopped server was the last primary: takes the leadership and starts the server.</summary>
    public async Task LeadAgainAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (await leader.LeadAsync(situation.Server, cancellationToken) && !await FindLostWalAsync(situation, cancellationToken))
        {
            start.AsPrimary(null, cancellationToken);
        }
    }

    /// <summary>This node leads: starts its server again.</summary>
    public async Task RestartInPlaceAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (await FindLostWalAsync(situation, cancellationToken))
        {
            return;
        }

        if (situation.Server.State == NodeState.Crashed)
        {
            _restarts.Add(node.Time.GetTimestamp());
        }

        var what = $"PostgreSQL on the leader {node.Self.Name} was down and was restarted in place";
        start.AsPrimary($"{what}: {situation.Server.Evidence}", cancellationToken);
    }

    /// <summary>True, and the leadership is released, when the stopped server lacks WAL. The lease keeps elections off meanwhile.</summary>
    private async Task<bool> FindLostWalAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        // An agent that has not seen the server run cannot know what has happened to its disk. After etcd has gone back, the
        // reports there may be as old as the records.
        var objection = leader.LastServing is null || node.Records.IsOutdated
            ? await check.CompareWithPeersAsync(situation.Server, situation.LastLeader, cancellationToken)
            : await check.CompareWithStoreAsync(situation.Server, situation.LastLeader, cancellationToken);
        if (objection is not null)
        {
            await stepDown.KillAndReleaseAsync(objection, cancellationToken);
        }

        return objection is not null;
    }
}
