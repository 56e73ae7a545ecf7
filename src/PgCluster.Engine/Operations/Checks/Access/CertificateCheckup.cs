using static PgCluster.Engine.Operations.CertificateExpiry;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Warns before certificates expire. A cluster's certificates usually expire together, and then no agent can reach another.
/// </summary>
internal static class CertificateCheckup
{
    private const string Name = "CertificateExpiry";
    private static readonly TimeSpan Soon = TimeSpan.FromDays(30);
    private static readonly TimeSpan Urgent = TimeSpan.FromDays(7);

    /// <summary>One check for each certificate that needs attention, and always one for the first to expire.</summary>
    public static IEnumerable<PreflightCheck> Run(IEnumerable<(string Host, CertificateExpiry File)> found, DateTimeOffset now) =>
        found.OrderBy(f => f.File.At).Select(f => Judge(f.Host, f.File, f.File.At - now))
            .Where((check, i) => i == 0 || check.Status != CheckStatus.Passed);

    /// <summary>
    /// Replaces the passed check with a warning for each daemon that responds but did not list its certificates. Other checks report a
    /// daemon that is down.
    /// </summary>
    /// <param name="errors">Why the certificates could not be read, by the name of the node or pooler.</param>
    public static IEnumerable<PreflightCheck> WithUnread(
        IEnumerable<PreflightCheck> checks, ClusterView view, IReadOnlyDictionary<string, string> errors)
    {
        var hasAgents = view.Manager.Has(ManagerCapability.Agents);
        var responding = view.Nodes.Where(node => hasAgents && node.Report is not null).Select(node => node.Name)
            .Union(view.Poolers.Select(one => one.Pooler).Where(pooler => pooler is { Settings: not null, Node: null or "" })
                .Select(pooler => pooler.Name));
        var unread = responding.Where(errors.ContainsKey).Select(host => new PreflightCheck(
            Name, CheckStatus.Warning, $"could not read the certificates of {host}: {errors[host]}", "run the check again")).ToList();
        return unread.Count == 0 ? checks : checks.Where(check => check.Status != CheckStatus.Passed).Concat(unread);
    }

    private static PreflightCheck Judge(string host, CertificateExpiry file, TimeSpan left)
    {
        var subject = file.Option is Postgres or PgBouncer or Etcd
            ? $"the certificate that {file.Option} presents on"
            : $"{file.Option} of";
        var evidence = $"{subject} {host} {(left > TimeSpan.Zero ? "expires" : "expired")} at {file.At:u}";
        var remedy = file.Option switch
        {
            Postgres => "renew the file in ssl_cert_file if necessary, and run SELECT pg_reload_conf() on that node",
            PgBouncer => "renew the file in client_tls_cert_file if necessary, and reload PgBouncer",
            Etcd => "run Update-PgCluster; for an external etcd, or without a cluster directory, replace the files that etcd itself uses",
            External => "get a new certificate from its CA and replace the files; for those in the cluster directory, run Update-PgCluster",
            "tls.ca_file" or "etcd.ca_file" =>
                "add a new CA to that file on every host, then issue each host a certificate from the new CA",
            "etcd.cert_file" =>
                "run Update-PgCluster; for an external etcd, or without a cluster directory, first get a new certificate from etcd's CA",
            _ => "renew the certificate (New-PgClusterCertificate -Force), replace the files, and reload PostgreSQL and PgBouncer",
        };
        if (file is { Option: Postgres or PgBouncer or Etcd, Problem.Length: > 0 })
        {
            return new(Name, CheckStatus.Warning, $"could not read {subject} {host}: {file.Problem}", "run the check again");
        }

        if (file is { Option: External, Problem.Length: > 0 })
        {
            return new(
                "ApplicationCertificate", CheckStatus.Failed, $"{host} cannot serve applications with {External}: {file.Problem}",
                "correct the files of [certificate], or the ssl_cert_file or template that names another, and run Update-PgCluster")
            {
                Node = host,
            };
        }

        if (file.Problem.Length > 0)
        {
            return new(
                Name, CheckStatus.Failed, $"{file.Option} of {host} cannot be used: {file.Problem}",
                "install a matching certificate and key that the daemon's user can read; the daemon cannot start with these files");
        }

        if (left > Soon)
        {
            return new(Name, CheckStatus.Passed, evidence + " (the earliest of the certificates checked)");
        }

        return new(Name, left > Urgent ? CheckStatus.Warning : CheckStatus.Failed, evidence, remedy);
    }
}
