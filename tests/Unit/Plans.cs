using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Daemons;
using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Features.Membership;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit;

/// <summary>Builds the plans of operations from given facts, without etcd or agents.</summary>
static class Plans
{
    public static OperationPlan Of(ClusterView view, FailoverRequest request, FailoverConfig options) =>
        FailoverOf(view, request, options).Plan;

    public static FailoverOperation FailoverOf(ClusterView view, FailoverRequest request, FailoverConfig options)
    {
        var failover = FailoverOperation.For(Offline(view, options), request);
        failover.Decide(view);
        return failover;
    }

    public static OperationPlan Of(ClusterView view, RestartRequest request, FailoverConfig options) =>
        new RestartOperation(Offline(view, options), request).Decide(view);

    public static RepairPlan Of(ClusterView view, RepairRequest request, RejoinInspection found, FailoverConfig options)
    {
        var repair = new RepairOperation(Offline(view, options), request);
        repair.Decide(RepairChecks.Assess(view, request, found));
        return repair.Details;
    }

    public static OperationPlan Of(ClusterView view, NodeSuspensionRequest request, ClusterConfig config) =>
        new NodeSuspensionOperation(Offline(config), request).Decide(view);

    public static OperationPlan Of(ClusterView view, DaemonList daemons, DaemonUpgradeRequest request, ClusterConfig config) =>
        new DaemonUpgradeOperation(Offline(config), request).Decide(view, daemons);

    public static OperationPlan Of(InitializeFacts facts, InitializeRequest request) =>
        new InitializeOperation(Offline(facts.Config), request).Decide(facts);

    public static OperationPlan Of(MembershipFacts facts, AddNodeRequest request) =>
        new AddNodeOperation(Offline(facts.Config), facts.File, request).Decide(facts);

    public static OperationPlan Of(MembershipFacts facts, SetNodeRequest request) =>
        new SetNodeOperation(Offline(facts.Config), facts.File, request).Decide(facts);

    public static OperationPlan Of(MembershipFacts facts, RemoveNodeRequest request) =>
        new RemoveNodeOperation(Offline(facts.Config), facts.File, request).Decide(facts);

    static ClusterScope Offline(ClusterView view, FailoverConfig options) =>
        Offline(new ClusterConfig { Name = view.Cluster, Manager = view.Manager.Kind, Failover = options });

    static ClusterScope Offline(ClusterConfig config) => Scopes.Of(null!, null!, config);
}
