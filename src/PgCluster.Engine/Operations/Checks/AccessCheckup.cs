using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Names what a configuration leaves open, for <c>Test-PgCluster</c> and the start of a daemon. Warnings only: a cluster that runs so has
/// to go on.
/// </summary>
internal static class AccessCheckup
{
    /// <summary>Every check.</summary>
    /// <param name="openFiles">Its secrets and logs that every user of this machine can read.</param>
    public static IEnumerable<PreflightCheck> Run(ClusterConfig config, IEnumerable<string> openFiles)
    {
        if (config.Tls.Enabled)
        {
            yield return CertificateRoles.AreApart(config)
                ? new(
                    "CertificateRoles", CheckStatus.Passed,
                    $"besides the cluster's hosts {string.Join(", ", config.Tls.Operators)} may change it")
                : new("CertificateRoles", CheckStatus.Warning,
                    "every certificate of the CA commands the cluster, also that of a load balancer or a monitoring host",
                    "name the certificates of the people and scripts who administer it in tls.operators, on every host");
        }

        var elsewhere = config.Etcd.Endpoints.Where(endpoint => !HostPort.IsLoopback(new Uri(endpoint).IdnHost)).ToList();
        if (elsewhere.Find(endpoint => new Uri(endpoint).Scheme == Uri.UriSchemeHttp) is { } plain)
        {
            yield return new("StoreTls", CheckStatus.Warning,
                $"{(config.Etcd.User.Length > 0 ? "etcd's password goes" : "the cluster's decisions go")} to {plain} in clear text",
                "give etcd a certificate, and use https:// in etcd.endpoints with etcd.ca_file");
        }

        if (elsewhere.Count > 0 && config.Etcd is { User: "", CertFile: "" })
        {
            yield return new(
                "StoreLogin", CheckStatus.Warning, "etcd is used without a login, and whoever can write there commands the cluster",
                "let etcd ask who comes, and set etcd.user and etcd.password_file, or etcd.cert_file and etcd.key_file");
        }

        if (config.Agent.PgcmClients.Count == 0
            && config.Nodes.FirstOrDefault(n => n.Pgcm is { } pgcm && !HostPort.IsLoopback(pgcm.Host)) is { } node)
        {
            yield return new(
                "PgcmClients", CheckStatus.Warning, $"whoever reaches {node.Pgcm} can pause the poolers",
                "name the hosts that run pgcm in agent.pgcm_clients");
        }

        foreach (var pooler in config.Poolers.Where(p =>
            p is { PasswordFile.Length: > 0, SocketDirectory: "", CaFile: "" } && p.Host != p.Keeper.Host && !HostPort.IsLoopback(p.Host)))
        {
            yield return new(
                "PoolerLogin", CheckStatus.Warning, $"whoever answers at {pooler.Host} can ask for the password of {pooler.Name}'s console",
                "set poolers.socket_directory or poolers.ca_file");
        }

        foreach (var file in openFiles)
        {
            yield return new(
                "PrivateFiles", CheckStatus.Warning, $"the mode of {file} opens it to every user of this machine", $"chmod o= {file}");
        }
    }
}
