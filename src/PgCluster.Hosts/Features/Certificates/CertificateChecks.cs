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
        var isInUse = HostRoles.Parse(survey.ConfigText, host.Name)?.Config.Certificate.CertFile == folder.OnHosts(files.CertFile)
            && PemText.CertificatesOf(chain).All(one => PemText.Contains(survey.ExternalCertificate, one));
        var certificate = new ExternalCertificate(chain, folder.ContentOf(files.CaFile))
        {
            MayHaveExpired = isInUse,
            Key = folder.ContentOf(files.KeyFile) is { Length: > 0 } key ? key : null,
        };
        return certificate.FindFault(host.DnsNames, now) is { } fault
            ? Failed($"applications could not verify {host.Name} with its certificate: {fault}", "correct the files of [certificate]")
            : null;
    }

    public static PreflightCheck Failed(string evidence, string remedy) =>
        new("ApplicationCertificate", CheckStatus.Failed, evidence, remedy, Reason.InvalidConfiguration);
}
