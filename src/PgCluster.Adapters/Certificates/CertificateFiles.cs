using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PgCluster.Engine.Operations;

namespace PgCluster.Adapters.Certificates;

/// <summary>Reads the expiry times of the configured certificates on this host.</summary>
internal static class CertificateFiles
{
    public static IEnumerable<CertificateExpiry> Read(ClusterConfig config) =>
        [
            .. Read("tls", config.Tls.CaFile, config.Tls.CertFile, config.Tls.KeyFile),
            .. Read("etcd", config.Etcd.CaFile, config.Etcd.CertFile, config.Etcd.KeyFile)
        ];

    /// <summary>The external certificate of a host that serves applications, with the reason why they would reject it.</summary>
    /// <param name="host">The name of its node or pooler.</param>
    /// <param name="served">The certificates that the host's ports present.</param>
    public static CertificateExpiry ReadExternal(
        ClusterConfig config, string host, IEnumerable<CertificateExpiry> served, DateTimeOffset now)
    {
        var files = config.Certificate;
        var expiry = Read(CertificateExpiry.External, files.CertFile, chain => chain.Min(certificate => certificate.NotAfter));
        var thumbprint = ThumbprintOfExternal(config);
        var other = served.FirstOrDefault(port => port.Thumbprint.Length > 0 && port.Thumbprint != thumbprint);
        var mismatch = other is null ? "" : $"{other.Option} presents another certificate";
        return expiry with { Problem = FindFaultOfExternal(config, host, now) ?? mismatch };
    }

    private static string? FindFaultOfExternal(ClusterConfig config, string host, DateTimeOffset now)
    {
        var files = config.Certificate;
        try
        {
            var certificate = new ExternalCertificate(ConfiguredFile.ReadAllText(files.CertFile), ConfiguredFile.ReadAllText(files.CaFile))
            {
                Key = ConfiguredFile.ReadAllText(files.KeyFile),
            };
            return AcceptedCertificate.FindFault(config, host, certificate, now);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    /// <summary>Null if the files cannot be read, or if the key does not match the certificate.</summary>
    public static string? ThumbprintOfExternal(ClusterConfig config)
    {
        try
        {
            var files = config.Certificate;
            return ExternalCertificate.ThumbprintOf(ConfiguredFile.ReadAllText(files.CertFile), ConfiguredFile.ReadAllText(files.KeyFile));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static IEnumerable<CertificateExpiry> Read(string section, string caFile, string certFile, string keyFile)
    {
        // The issuer of our chain's last certificate. Reading cert_file sets it, and reading ca_file then uses it.
        string? issuer = null;
        if (certFile.Length > 0)
        {
            yield return Read(section + ".cert_file", certFile, chain =>
            {
                // This throws if the key does not belong to the certificate.
                using var withKey =
                    X509Certificate2.CreateFromPem(ConfiguredFile.ReadAllText(certFile), ConfiguredFile.ReadAllText(keyFile));
                issuer = chain[^1].Issuer;
                return chain.Min(c => c.NotAfter);
            });
        }

        if (caFile.Length > 0)
        {
            // During a CA replacement, the file has two CAs. The issuer of our certificate counts, or else the CA that expires last.
            // The issuer is sorted last, because false sorts before true.
            yield return Read(
                section + ".ca_file", caFile, all => all.OrderBy(c => c.Subject == issuer).ThenBy(c => c.NotAfter).Last().NotAfter);
        }
    }

    /// <param name="end">Chooses the expiry time that counts, from the file's certificates. The file has at least one.</param>
    private static CertificateExpiry Read(string option, string file, Func<X509Certificate2Collection, DateTime> end)
    {
        var all = new X509Certificate2Collection();
        try
        {
            all.ImportFromPem(ConfiguredFile.ReadAllText(file));
            return all.Count > 0 ? new(option, end(all), "") : new(option, DateTimeOffset.UnixEpoch, $"{file} contains no PEM certificate");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            return new(option, DateTimeOffset.UnixEpoch, e.Message);
        }
        finally
        {
            foreach (var certificate in all)
            {
                certificate.Dispose();
            }
        }
    }
}
