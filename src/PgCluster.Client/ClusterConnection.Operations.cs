using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Daemons;
using PgCluster.Engine.Failover;
using PgCluster.Engine.Maintenance;
using PgCluster.Engine.Membership;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Rejoin;
using PgCluster.Engine.Restart;
using PgCluster.Engine.Topology;

namespace PgCluster.Client;

// Each request becomes an operation with its plan. Nothing changes before that is run.
internal sealed partial class ClusterConnection
{
    public async Task<IOperation> PrepareAsync(FailoverRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => FailoverOperation.For(
            cluster, request with { Target = request.Target is { } target ? Named(target) : null }, CertificateNames.Read(_file.Tls.CertFile)),
        nativeOnly: null, cancellationToken);

    public async Task<IOperation<RepairPlan>> PrepareAsync(RepairRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new RepairOperation(cluster, request with { Node = Named(request.Node) }),
        nativeOnly: null, cancellationToken);

    public async Task<IOperation> PrepareAsync(RestartRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new RestartOperation(cluster, request with { Nodes = request.Nodes?.Select(Named).ToArray() }),
        nativeOnly: "a restart of its servers", cancellationToken);

    public async Task<IOperation<NodeSuspension?>> PrepareAsync(NodeSuspensionRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new NodeSuspensionOperation(cluster, request with { Node = Named(request.Node) }),
        nativeOnly: null, cancellationToken);

    public async Task<IOperation> PrepareAsync(DaemonUpgradeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new DaemonUpgradeOperation(cluster, request),
        nativeOnly: null, cancellationToken);

    public async Task<IOperation> PrepareAsync(InitializeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new InitializeOperation(cluster, request with { Primary = Named(request.Primary) }),
        nativeOnly: "how it begins", cancellationToken);

    public async Task<IOperation> PrepareAsync(AddNodeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new AddNodeOperation(cluster, _file, request),
        nativeOnly: "who is a member", cancellationToken);

    public async Task<IOperation> PrepareAsync(SetNodeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new SetNodeOperation(cluster, _file, request with { Name = Named(request.Name) }),
        nativeOnly: "who is a member", cancellationToken);

    public async Task<IOperation> PrepareAsync(RemoveNodeRequest request, CancellationToken cancellationToken) => await PlanAsync(
        cluster => new RemoveNodeOperation(cluster, _file, request with { Name = Named(request.Name) }),
        nativeOnly: "who is a member", cancellationToken);

    /// <summary>True once the cluster has been created or adopted.</summary>
    public async Task<bool> IsInitializedAsync(CancellationToken cancellationToken) =>
        await _store.GetAsync(StoreKeys.Cluster, cancellationToken) is not null;

    /// <summary><paramref name="nativeOnly"/> names the operation in its refusal where Pacemaker is the manager; null when it works there too.</summary>
    private async Task<T> PlanAsync<T>(Func<ClusterScope, T> make, string? nativeOnly, CancellationToken cancellationToken)
        where T : ClusterOperation
    {
        var site = await (nativeOnly is null ? _sites.NowAsync(cancellationToken) : OwnSiteAsync(nativeOnly, cancellationToken));
        var operation = make(site.Scope);
        await operation.PlanAsync(cancellationToken);
        return operation;
    }

    private string Named(string typed) => _sites.Last.Config.NodeNamed(typed);
}
