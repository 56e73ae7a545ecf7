using PgCluster.Adapters.Certificates;

namespace PgCluster.Hosts;

/// <summary>Verifies an external certificate for each host before any host presents it.</summary>
internal static class CertificateChecks
{
    /// <summary>Null if applications would accept the certificate that the host gets, or has already.</summary>
    /// <param name="survey">It must include <see cref="HostScripts.SurveyCertificate"/>.</param>
    public static PreflightCheck? FindUnusable(ClusterFolder folder, HostRoles host, HostSurvey survey, DateTimeOffset now)
    {
        var files = host.Config.Certificate;
        if (!files.IsExternal || host.Kind == HostKind.Witness)
        {
            return null;
        }

        var chain = folder.ContentOf(files.CertFile) is { Length: > 0 } supplied ? supplied : survey.ExternalCertificate;
        if (chain.Length == 0)
        {
            return Failed($"{host.Name} has no certificate in {folder.OnHosts(files.CertFile)}",
                "put it there in PEM, or put it beside the configuration file and name it by a relative path");
        }

        // The certificate that a server presents already must not stop a repair or an update, even if it has expired.
        var present = HostRoles.Parse(survey.ConfigText, host.Name)?.Config;
        var isInUse = present?.Certificate.CertFile == folder.OnHosts(files.CertFile)
            && PemText.CertificatesOf(chain).All(one => PemText.Contains(survey.ExternalCertificate, one));
        var certificate = new ExternalCertificate(chain, folder.ContentOf(files.CaFile))
        {
            MayHaveExpired = isInUse,
            Key = folder.ContentOf(files.KeyFile) is { Length: > 0 } key ? key : null,
        };
        if (certificate.FindFault(host.DnsNames, now) is { } fault)
        {
            return Failed(
                $"applications could not verify {host.Name} with its certificate: {fault}", "correct the files of [certificate]");
        }

        if (host.Node is not { } node)
        {
            return null;
        }

        return FindUnnamedVirtualAddress(host.Config.AtSite(node.Site), chain)
            ?? FindMissingAddress(node, (present, survey.ExternalCertificate), (host.Config, chain));
    }

    /// <summary>The first of certificate.names stands for the virtual address. Without one, applications verify the address.</summary>
    /// <param name="config">The configuration at the site of the node that presents the certificate.</param>
    public static PreflightCheck? FindUnnamedVirtualAddress(ClusterConfig config, string chain)
    {
        var address = config.VirtualAddress.Ip;
        if (address.Length == 0 || config.Certificate.Names.Count > 0 || ExternalCertificate.IsValidFor(chain, address))
        {
            return null;
        }

        return Failed(
            $"applications could not verify the virtual address {address}, because the certificate does not name it",
            "add the address's DNS name to certificate.names, or get a certificate that is valid for the address");
    }

    /// <summary>
    /// Null unless a pooler would reject the node's server. The hosts change one after another, so for a moment, poolers with either
    /// configuration meet servers with either certificate.
    /// </summary>
    /// <param name="present">What the host has now. A new host has no configuration.</param>
    public static PreflightCheck? FindMissingAddress(
        NodeConfig node, (ClusterConfig? Config, string Chain) present, (ClusterConfig Config, string Chain) declared)
    {
        var evidence = $"the poolers would reject {node.Name}, because its certificate is not valid for {node.Host}";
        var isNamed = ExternalCertificate.IsValidFor(declared.Chain, node.Host);
        if (declared.Config.NeedsCertifiedAddress && !isNamed)
        {
            return Failed(evidence,
                "get a certificate that also names the nodes' addresses; if your CA issues none, set certificate.verify_address = false");
        }

        if (present.Config is not { Certificate.IsExternal: true } before)
        {
            return null;
        }

        if (before.NeedsCertifiedAddress && !isNamed)
        {
            return Failed(evidence, "first apply certificate.verify_address = false with the present certificate, and then replace it");
        }

        var beginsToVerify = declared.Config.NeedsCertifiedAddress && !before.NeedsCertifiedAddress;
        if (beginsToVerify && !ExternalCertificate.IsValidFor(present.Chain, node.Host))
        {
            return Failed(evidence, "first apply the new certificate with certificate.verify_address = false, and then remove that option");
        }

        return null;
    }

    public static PreflightCheck Failed(string evidence, string remedy) =>
        new("ApplicationCertificate", CheckStatus.Failed, evidence, remedy, Reason.InvalidConfiguration);
}
