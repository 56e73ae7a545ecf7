using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PgCluster.Adapters.Certificates;

/// <summary>Verifies the certificate of another CA as an application with sslmode=verify-full would.</summary>
/// <param name="chain">The certificate in PEM, followed by its intermediates.</param>
/// <param name="authorities">The root CAs in PEM.</param>
internal sealed class ExternalCertificate(string chain, string authorities)
{
    private const string ForServers = "1.3.6.1.5.5.7.3.1";

    // OpenSSL's security level 2, which is Debian's default, rejects a shorter key.
    private const int ShortestRsaKey = 2048;

    // RSA (PKCS #1 v1.5) and ECDSA, each with SHA-256, SHA-384 and SHA-512. Npgsql can bind a SCRAM login to no other strong signature.
    private static readonly string[] BindableSignatures =
    [
        "1.2.840.113549.1.1.11", "1.2.840.113549.1.1.12", "1.2.840.113549.1.1.13",
        "1.2.840.10045.4.3.2", "1.2.840.10045.4.3.3", "1.2.840.10045.4.3.4",
    ];

    // RSA with MD5, RSA with SHA-1, and ECDSA with SHA-1.
    private static readonly string[] WeakSignatures = ["1.2.840.113549.1.1.4", "1.2.840.113549.1.1.5", "1.2.840.10045.4.1"];

    /// <summary>The private key in PEM; null to leave it unchecked.</summary>
    public string? Key { get; init; }

    /// <summary>True to verify an expired certificate as of its last valid second.</summary>
    public bool MayHaveExpired { get; init; }

    /// <summary>Why a server could not present the certificate, or a client would reject it; null if both work.</summary>
    /// <param name="names">The DNS names and addresses for which it must be valid.</param>
    public string? FindFault(IEnumerable<string> names, DateTimeOffset now)
    {
        var certificates = new X509Certificate2Collection();
        var roots = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(chain);
            roots.ImportFromPem(authorities);
            if (MayHaveExpired)
            {
                now = certificates.Select(one => new DateTimeOffset(one.NotAfter).AddSeconds(-1)).Append(now).Min();
            }

            return FindWrongFormat(certificates, roots)
                ?? FindWrongKey()
                ?? FindWrongDate(certificates, now)
                ?? certificates.Select(FindWeakness).FirstOrDefault(fault => fault is not null)
                ?? FindUnbindableSignature(certificates[0])
                ?? FindBrokenChain(certificates, roots, now)
                ?? FindMissingName(certificates[0], names);
        }
        catch (CryptographicException e)
        {
            return $"a certificate is damaged ({e.Message.TrimEnd('.')})";
        }
        finally
        {
            foreach (var certificate in certificates.Concat(roots))
            {
                certificate.Dispose();
            }
        }
    }

    /// <summary>The hash of a certificate in PEM, as <see cref="ServedCertificates"/> reports it. Null if the key does not match.</summary>
    public static string? ThumbprintOf(string certificate, string key)
    {
        try
        {
            using var withKey = X509Certificate2.CreateFromPem(certificate, key);
            return withKey.GetCertHashString(HashAlgorithmName.SHA256);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>True if the first certificate of a chain in PEM is valid for a DNS name or an IP address.</summary>
    public static bool IsValidFor(string chain, string host)
    {
        try
        {
            using var certificate = X509Certificate2.CreateFromPem(chain);
            return certificate.MatchesHostname(host);
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    private static string? FindWrongFormat(X509Certificate2Collection certificates, X509Certificate2Collection roots)
    {
        if (certificates.Count > 0 && roots.Count > 0)
        {
            return null;
        }

        var option = certificates.Count == 0 ? "cert_file" : "ca_file";
        return $"certificate.{option} has no certificate in PEM (convert DER and PKCS #12 files with openssl)";
    }

    private string? FindWrongKey()
    {
        if (Key is null || ThumbprintOf(chain, Key) is not null)
        {
            return null;
        }

        return Key.Contains("ENCRYPTED", StringComparison.Ordinal)
            ? "certificate.key_file is encrypted (remove its passphrase with openssl pkey)"
            : "certificate.key_file does not belong to the first certificate in certificate.cert_file";
    }

    private static string? FindWrongDate(X509Certificate2Collection certificates, DateTimeOffset now)
    {
        foreach (var certificate in certificates)
        {
            var (from, until) = (new DateTimeOffset(certificate.NotBefore), new DateTimeOffset(certificate.NotAfter));
            if (now < from || now > until)
            {
                return $"the certificate {certificate.Subject} is valid only from {from.UtcDateTime:u} until {until.UtcDateTime:u}";
            }
        }

        return null;
    }

    private static string? FindWeakness(X509Certificate2 certificate)
    {
        using var key = certificate.GetRSAPublicKey();
        if (key is { KeySize: < ShortestRsaKey })
        {
            return $"the key of {certificate.Subject} has {key.KeySize} bits, and OpenSSL requires {ShortestRsaKey}";
        }

        // A root's own signature is never verified.
        var isWeak = certificate.Subject != certificate.Issuer && WeakSignatures.Contains(certificate.SignatureAlgorithm.Value);
        return isWeak ? $"the certificate {certificate.Subject} is signed with SHA-1 or MD5, which OpenSSL rejects" : null;
    }

    private static string? FindUnbindableSignature(X509Certificate2 certificate)
    {
        var algorithm = certificate.SignatureAlgorithm;
        if (BindableSignatures.Contains(algorithm.Value))
        {
            return null;
        }

        return $"the agents cannot bind a login to its signature {algorithm.FriendlyName ?? algorithm.Value} "
            + "(have it signed with ECDSA, or with RSA without PSS, and with SHA-256 or longer)";
    }

    private static string? FindBrokenChain(X509Certificate2Collection certificates, X509Certificate2Collection roots, DateTimeOffset now)
    {
        using var verifier = new X509Chain();
        var policy = verifier.ChainPolicy;
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        policy.RevocationMode = X509RevocationMode.NoCheck;
        policy.DisableCertificateDownloads = true;
        policy.VerificationTime = now.LocalDateTime;
        policy.ApplicationPolicy.Add(new(ForServers));
        policy.CustomTrustStore.AddRange(roots);
        policy.ExtraStore.AddRange(certificates);
        if (verifier.Build(certificates[0]))
        {
            return null;
        }

        var faults = verifier.ChainStatus.Select(status => status.Status).ToList();
        if (faults.Contains(X509ChainStatusFlags.PartialChain) || faults.Contains(X509ChainStatusFlags.UntrustedRoot))
        {
            var issuer = verifier.ChainElements[^1].Certificate.Issuer;
            return $"its issuer {issuer} is neither a root in certificate.ca_file nor an intermediate in certificate.cert_file";
        }

        return faults.Contains(X509ChainStatusFlags.NotValidForUsage)
            ? "it is not a server certificate (serverAuth)"
            : $"its chain is invalid ({string.Join(", ", faults)})";
    }

    private static string? FindMissingName(X509Certificate2 certificate, IEnumerable<string> names)
    {
        var missing = string.Join(", ", names.Where(name => !certificate.MatchesHostname(name)));
        return missing.Length == 0 ? null : $"it is not valid for {missing}";
    }
}
