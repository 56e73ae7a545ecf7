using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PgCluster.Engine.Configuration;

namespace PgCluster.Adapters.Etcd;

/// <summary>Checks that an etcd that knows its clients only by their certificates does not give all of them full access.</summary>
internal static class EtcdRolesCheck
{
    private const string Name = "StoreRoles";

    public static async Task<IReadOnlyList<PreflightCheck>> RunAsync(EtcdClient client, CancellationToken cancellationToken)
    {
        if (client.Options is not { User: null, Tls.CertFile: not null }
            || client.Options.Endpoints.All(endpoint => HostPort.IsLoopback(endpoint.IdnHost)))
        {
            return [];
        }

        try
        {
            return await AreEnforcedAsync(client, cancellationToken)
                ? [new(Name, CheckStatus.Passed, "etcd limits each certificate to its role")]
                : [new(Name, CheckStatus.Warning, "every certificate that etcd accepts has full control of the cluster",
                    "run Update-PgCluster, or create roles in etcd and enable its authentication")];
        }
        catch (PgClusterException e)
        {
            return [new(Name, CheckStatus.Warning, $"could not check the roles of etcd: {e.Message}", "run the check again", e.Reason)];
        }
    }

    /// <summary>etcd 3.4 has no call that tells whether authentication is enabled. It logs a failed login, so a read comes first.</summary>
    public static async Task<bool> AreEnforcedAsync(EtcdClient client, CancellationToken cancellationToken)
    {
        var deadline = client.StartBudget(cancellationToken);
        try
        {
            await client.ReadAsync(new() { Key = ByteString.CopyFromUtf8("outside the namespace"), CountOnly = true }, deadline);
            await client.CallAsync((member, call) => member.Users.AuthenticateAsync(new AuthenticateRequest(), call), deadline);
            return true;
        }
        catch (PgClusterException e) when (e.InnerException is RpcException
        {
            StatusCode: StatusCode.FailedPrecondition or StatusCode.PermissionDenied or StatusCode.InvalidArgument,
        } refusal)
        {
            return refusal.StatusCode != StatusCode.FailedPrecondition;
        }
    }
}
