using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Client;

internal sealed partial class ClusterConnection
{
    private static readonly (ManagerCapability, string, ManagerTask) ForMajorUpgrade =
        (ManagerCapability.ServerControl, "a major upgrade", ManagerTask.MajorUpgrade);

    /// <param name="verify">Checks the server of the rehearsal, and returns an error or null. May be null.</param>
    public async Task<IOperation<MajorUpgrade>> PrepareAsync(
        MajorUpgradeRequest request, Func<RehearsalServer, Task<string?>>? verify, CancellationToken cancellationToken) =>
        await PlanAsync(cluster => new UpgradeOperation(cluster, request) { Verify = verify }, ForMajorUpgrade, cancellationToken);

    public async Task<IOperation> PrepareUpgradeRollbackAsync(
        bool allowsDataLoss, string why, string actor, CancellationToken cancellationToken) =>
        await PlanAsync(
            cluster => new UpgradeRollbackOperation(cluster, allowsDataLoss, CertificateNames.Read(_file.Tls.CertFile), why, actor),
            ForMajorUpgrade, cancellationToken);

    public async Task<IOperation> PrepareUpgradeCompletionAsync(string why, string actor, CancellationToken cancellationToken) =>
        await PlanAsync(cluster => new UpgradeCompletionOperation(cluster, why, actor), ForMajorUpgrade, cancellationToken);
}
