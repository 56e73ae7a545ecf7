using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Native;

/// <summary>The agents manage the cluster themselves, through the leader lease in etcd.</summary>
internal sealed class NativeManager : IClusterManager
{
    public static NativeManager Instance { get; } = new();

    public ClusterManager Kind => ClusterManager.Native;

    public string PromotionDiagnosis => "Invoke-PgElection -WhatIf";

    public Task<IReadOnlyList<NodeObservation>> ObserveNodesAsync(ClusterScope cluster, CancellationToken cancellationToken) =>
        new ClusterObserver(cluster).AskAgentsAsync(cancellationToken);

    public string? LeaderOf(ClusterView view) => view.Leader?.Node;

    public OperationPlan AssessFailover(ClusterView view, FailoverRequest request, FailoverConfig options) =>
        NativeFailoverChecks.Assess(view, request, options);

    public FailoverOperation CreateFailover(ClusterScope cluster, FailoverRequest request) => new NativeFailover(cluster, request);

    public IEnumerable<PreflightCheck> Check(CheckupFacts facts)
    {
        yield return facts.Config.Failover.Mode == FailoverMode.Automatic
            ? new("AutomaticFailover", CheckStatus.Passed, "the agents replace a primary that is gone")
            : new(
                "AutomaticFailover", CheckStatus.Warning,
                $"failover.mode is {facts.Config.Failover.Mode.ToString().ToLowerInvariant()}: a primary that is gone stays gone until "
                    + $"somebody comes",
                "set failover.mode = \"automatic\"");
        yield return facts.Outlook switch
        {
            null =>
                new("Successor", CheckStatus.Failed, "who would lead next cannot be found out", "bring etcd back", Reason.StoreUnavailable),

            // Nobody is to take over then, and the leader goes on without its guard: that somebody could is no promise that is broken.
            { Suspended: true } outlook when outlook.Winner is null || !outlook.Vouched =>
                new("Successor", CheckStatus.Warning,
                    "nobody is to take over now, and nobody could: "
                        + (facts.Leader is { } leader && facts.LastLeader is { MayStillRun: true }
                            ? $"{leader.Node} leads without its guard"
                            : outlook.Evidence),
                    "it is checked anew when automatic failover is on again", Reason.NoEligibleCandidate),
            { Winner: null } outlook => new(
                "Successor", CheckStatus.Failed, $"nobody could take over now: {outlook.Evidence}",
                "see Invoke-PgElection -WhatIf for what speaks against each", Reason.NoEligibleCandidate),
            { Vouched: false } outlook => new("Successor", CheckStatus.Failed,
                $"{outlook.Winner} would take over, but nobody vouches for every acknowledged commit: {outlook.Evidence}",
                "name synchronous standbys, or bring them back", Reason.DataLossNotAllowed),
            var outlook => new("Successor", CheckStatus.Passed, $"{outlook.Winner} would take over: {outlook.Evidence}"),
        };
    }

    public IEnumerable<PreflightCheck> CheckRepair(ClusterView view, string node) => [];

    public string? WhyNotReady(ClusterView view, NodeObservation node) => null;

    public Task UntilSuspendedAsync(ClusterScope cluster, ClusterSuspension suspension, CancellationToken cancellationToken) =>
        GuardWait.UntilOffAsync(cluster.Store, cluster.Config, suspension, cluster.Time, cancellationToken);

    public Task<ClusterSuspension?> ResumeAsync(
        ClusterScope cluster, Func<Task<ClusterSuspension?>> end, CancellationToken cancellationToken) => end();

    public ManagerStep? SuspendNodeStep(ClusterScope cluster, string node) => null;
}
