namespace PgCluster.Engine.Operations;

/// <summary>When the certificate in a file ends.</summary>
/// <param name="Option">The option that names the file.</param>
/// <param name="At">Its end.</param>
/// <param name="Problem">Why it cannot be used; empty when it can.</param>
internal sealed record CertificateExpiry(string Option, DateTimeOffset At, string Problem);

/// <summary>
/// Says in time that certificates end. Those of a cluster are usually made on one day, and then no agent reaches another.
/// </summary>
internal static class CertificateCheckup
{
    private const string Name = "CertificateExpiry";
    private static readonly TimeSpan Soon = TimeSpan.FromDays(30);
    private static readonly TimeSpan Urgent = TimeSpan.FromDays(7);

    /// <summary>A check for each that needs somebody, or else one for the first to end.</summary>
    public static IEnumerable<PreflightCheck> Run(IEnumerable<(string Host, CertificateExpiry File)> found, DateTimeOffset now) =>
        found.OrderBy(f => f.File.At).Select(f => Judge(f.Host, f.File, f.File.At - now))
            .Where((check, i) => i == 0 || check.Status != CheckStatus.Passed);

    private static PreflightCheck Judge(string host, CertificateExpiry file, TimeSpan left)
    {
        var evidence = $"{file.Option} of {host} {(left > TimeSpan.Zero ? "expires" : "expired")} at {file.At:u}";
        var remedy = file.Option.EndsWith("ca_file", StringComparison.Ordinal)
            ? "add a new CA to that file on every host, then issue each host a certificate from the new CA"
            : "renew the certificate (New-PgClusterCertificate -Force) and replace the files; no restart is needed";
        return file.Problem.Length > 0
            ? new(
                Name, CheckStatus.Failed, $"{file.Option} of {host} cannot be used: {file.Problem}",
                "install a matching certificate and key that the daemon's user can read; the daemon cannot start with these files")
            : left > Soon ? new(Name, CheckStatus.Passed, evidence + " (the earliest of the certificates checked)")
            : new(Name, left > Urgent ? CheckStatus.Warning : CheckStatus.Failed, evidence, remedy);
    }
}
