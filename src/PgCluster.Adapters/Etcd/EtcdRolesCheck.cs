using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PgCluster.Engine;

namespace PgCluster.Adapters.Etcd;

/// <summary>
/// Checks that etcd limits each client certificate to a role. Unless etcd's authentication is enabled, every accepted certificate has full
/// access.
/// </summary>
internal static class EtcdRolesCheck
{
    public const string Name = "StoreRoles";

    private const string UpgradeEtcd =
        "with a firewall, limit etcd's client port to the hosts that you trust as operators; "
        + "or upgrade etcd to 3.7.5 or later, which Debian does not package yet";

    public static async Task<IReadOnlyList<PreflightCheck>> RunAsync(
        EtcdClient client, StoreHealth health, CancellationToken cancellationToken)
    {
        // The check applies only if the clients identify themselves by certificate instead of by user, and etcd is on other hosts.
        if (client.Options is not { User: null, Tls.CertFile: not null }
            || client.Options.Endpoints.All(endpoint => HostPort.IsLoopback(endpoint.IdnHost)))
        {
            return [];
        }

        try
        {
            return await AreEnforcedAsync(client, cancellationToken)
                ? [JudgeVersions(await EtcdVersions.ReadAsync(client.Options, health, cancellationToken))]
                : [new(Name, CheckStatus.Warning, "every certificate that etcd accepts has full control of the cluster",
                    "run Update-PgCluster; for an external etcd, or without a cluster directory, create roles and enable authentication")];
        }
        catch (PgClusterException e)
        {
            return [new(Name, CheckStatus.Warning, $"could not check the roles of etcd: {e.Message}", "run the check again", e.Reason)];
        }
    }

    /// <summary>A client can choose its member, so the weakest one counts.</summary>
    /// <param name="versions">Null for a member whose version is unknown.</param>
    public static PreflightCheck JudgeVersions(IReadOnlyList<Version?> versions)
    {
        var bypasses = versions.OfType<Version>().Select(FindBypass).OfType<string>().Distinct().ToList();
        if (bypasses.Count > 0)
        {
            return new(Name, CheckStatus.Warning, string.Join("; ", bypasses), UpgradeEtcd);
        }

        if (versions.Contains(null))
        {
            return new(Name, CheckStatus.Warning, "etcd has roles, but the version of a member is unknown", "run the check again");
        }

        return new(Name, CheckStatus.Passed, "etcd limits each certificate to its role");
    }

    /// <summary>
    /// etcd 3.4 has no call that tells whether authentication is enabled, so two requests test it. A read outside the namespace is denied
    /// if it is enabled, except to root. A login without a name then fails with FailedPrecondition only if it is disabled. The read comes
    /// first, because etcd logs a failed login.
    /// </summary>
    public static async Task<bool> AreEnforcedAsync(EtcdClient client, CancellationToken cancellationToken)
    {
        var deadline = client.StartBudget(cancellationToken);
        try
        {
            await client.ReadAsync(new() { Key = ByteString.CopyFromUtf8("outside the namespace"), CountOnly = true }, deadline);
            await client.CallAsync((member, call) => member.Users.AuthenticateAsync(new AuthenticateRequest(), call), deadline);

            // Neither request has said that authentication is disabled.
            return true;
        }
        catch (PgClusterException e) when (e.InnerException is RpcException
        {
            StatusCode: StatusCode.FailedPrecondition or StatusCode.PermissionDenied or StatusCode.InvalidArgument,
        } refusal)
        {
            // PermissionDenied and InvalidArgument mean that etcd has checked the client or the login, so authentication is enabled.
            var isDisabled = refusal.StatusCode == StatusCode.FailedPrecondition;
            return !isDisabled;
        }
    }

    private static string? FindBypass(Version version) =>
        KnownDefect.EtcdWriteBypass.Describe(version) ?? KnownDefect.EtcdReadBypass.Describe(version);
}
