using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.State;

namespace PgCluster.Client;

// Each request becomes an operation with its plan. Nothing changes before that is run.
internal sealed partial class ClusterConnection
{
    public async Task<IOperation> PrepareAsync(FailoverRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => FailoverOperation.For(
            cluster, request with { Target = request.Target is { } target ? Named(target) : null },
            CertificateNames.Read(_file.Tls.CertFile)),
        needs: null, cancellationToken);

    public async Task<IOperation<RepairPlan>> PrepareAsync(RepairRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new RepairOperation(cluster, request with { Node = Named(request.Node) }),
        needs: null, cancellationToken);

    public async Task<IOperation> PrepareAsync(RestartRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new RestartOperation(cluster, request with { Nodes = request.Nodes?.Select(Named).ToArray() }),
        needs: (ManagerCapability.ServerControl, "restarting PostgreSQL"), cancellationToken);

    public async Task<IOperation<NodeSuspension?>> PrepareAsync(NodeSuspensionRequest request, CancellationToken cancellationToken) =>
        await PlanAsync(
            cluster => new NodeSuspensionOperation(cluster, request with { Node = Named(request.Node) }),
            needs: null, cancellationToken);

    public async Task<IOperation> PrepareAsync(DaemonUpgradeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new DaemonUpgradeOperation(cluster, request),
        needs: null, cancellationToken);

    public async Task<IOperation> PrepareAsync(InitializeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new InitializeOperation(cluster, request with { Primary = Named(request.Primary) }),
        needs: (ManagerCapability.Membership, "initialization"), cancellationToken);

    public async Task<IOperation> PrepareAsync(AddNodeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new AddNodeOperation(cluster, _file, request),
        needs: (ManagerCapability.Membership, "adding a node"), cancellationToken);

    public async Task<IOperation> PrepareAsync(SetNodeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new SetNodeOperation(cluster, _file, request with { Name = Named(request.Name) }),
        needs: (ManagerCapability.Membership, "changing a node"), cancellationToken);

    public async Task<IOperation> PrepareAsync(RemoveNodeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new RemoveNodeOperation(cluster, _file, request with { Name = Named(request.Name) }),
        needs: (ManagerCapability.Membership, "removing a node"), cancellationToken);

    /// <summary>True once the cluster has been created or adopted.</summary>
    public async Task<bool> IsInitializedAsync(CancellationToken cancellationToken) =>
        await _store.GetAsync(StoreKeys.Cluster, cancellationToken) is not null;

    private async Task<T> PlanAsync<T>(
        Func<ClusterScope, T> make, (ManagerCapability Capability, string What)? needs, CancellationToken cancellationToken)
        where T : ClusterOperation
    {
        if (needs is var (capability, what))
        {
            Require(capability, what);
        }

        var operation = make((await _sites.NowAsync(cancellationToken)).Scope);
        await operation.PlanAsync(cancellationToken);
        return operation;
    }

    private string Named(string typed) => _sites.Last.Config.NodeNamed(typed);
}
