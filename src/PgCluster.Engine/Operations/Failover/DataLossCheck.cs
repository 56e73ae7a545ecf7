using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>Whether the promotion of a node can lose acknowledged commits, and whether the one who asks may accept that.</summary>
internal sealed class DataLossCheck(IClusterStore store, IClusterPeers peers, ClusterConfig config, TimeProvider time, string target)
{
    private const string Remedy =
        "bring the missing standbys back, or use a certificate of tls.data_loss_operators or of one of the cluster's hosts";

    /// <summary>A plan as it is for a certificate with these names: refused when it accepts a loss that is not theirs to accept.</summary>
    public static OperationPlan Restrict(OperationPlan plan, ClusterConfig config, IReadOnlyList<string>? names) =>
        names is null || CertificateRoles.MayLoseData(config, names)
            || !plan.Checks.Any(c => c is { Reason: Reason.DataLossNotAllowed, Status: CheckStatus.Warning })
            ? plan
            : plan with
            {
                Checks = [.. plan.Checks, new("MayLoseData", CheckStatus.Failed, MayNot(names), Remedy, Reason.NotPermitted)],
                Steps = []
            };

    /// <summary>The quorum rule for the loss of a primary. Without a record of the last leader, <paramref name="old"/> stands in.</summary>
    public static CommitQuorum QuorumOf(
        SynchronousPolicyRecord? policy, LastLeader? last, string? old, IReadOnlyList<(string Name, PostgresStatus? Server)> nodes,
        bool recordsAreOutdated) =>
        new(policy, last ?? (old is null ? null : new LastLeader(old, 0, "")), nodes) { RecordsAreOutdated = recordsAreOutdated };

    /// <summary>The same by the target's own agent, which believes neither the caller's plan nor the caller's configuration.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NotPermitted"/>.</exception>
    public async Task RefuseAsync(
        IReadOnlyList<string>? names, OperationToken operation, ICommonNodeAgent self, CancellationToken cancellationToken)
    {
        if (names is null || CertificateRoles.MayLoseData(config, names))
        {
            return;
        }

        // A primary that has stopped for this operation makes it a planned one.
        var leader = await store.GetLeaderAsync(cancellationToken);
        if (leader?.YieldsTo == operation.Id || leader?.Node == target)
        {
            return;
        }

        var last = await store.GetLastLeaderAsync(cancellationToken);
        if (await FindRiskAsync(await self.GetStatusAsync(cancellationToken), last?.Node, cancellationToken) is { } risk)
        {
            throw new PgClusterException(Reason.NotPermitted, $"{MayNot(names)} ({risk}): {Remedy}") { Target = target };
        }
    }

    /// <summary>Asks the other standbys. Why commits of <paramref name="old"/> may be lost; null when the target has them all.</summary>
    internal async Task<string?> FindRiskAsync(NodeReport ofTarget, string? old, CancellationToken cancellationToken)
    {
        var policy = await store.GetSynchronousAsync(cancellationToken);
        var last = await store.GetLastLeaderAsync(cancellationToken);
        using var budget = new TimeLimit(config.Failover.HealthCheckTimeout / 2, time, cancellationToken);
        var others = await Task.WhenAll(config.Nodes.Where(n => n.Name != target).Select(n => AskAsync(n.Name)));
        cancellationToken.ThrowIfCancellationRequested();
        (string Name, NodeReport? Report)[] nodes = [(target, ofTarget), .. others];
        var isOutdated = nodes.Any(n => n.Report?.RecordsAreOutdated == true);
        return QuorumOf(policy, last, old, [.. nodes.Select(n => (n.Name, n.Report?.Postgres))], isOutdated).Judge(target).Risk;

        async Task<(string Name, NodeReport? Report)> AskAsync(string name)
        {
            try
            {
                return (name, await peers.Node(name).GetStatusAsync(budget.Token));
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException)
            {
                return (name, null);
            }
        }
    }

    private static string MayNot(IReadOnlyList<string> names) =>
        $"the certificate of '{names[0]}' may not accept the loss of acknowledged commits";
}
