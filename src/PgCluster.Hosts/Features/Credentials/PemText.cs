using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PgCluster.Adapters.Grpc;

namespace PgCluster.Hosts;

/// <summary>Reads certificates in PEM.</summary>
internal static class PemText
{
    private const string Begin = "-----BEGIN";
    private const string End = "-----END CERTIFICATE-----";

    /// <summary>The certificates of a bundle. Text before the first one is dropped.</summary>
    public static IEnumerable<string> Split(string bundle) => bundle.Split(Begin).Skip(1).Select(rest => Begin + rest);

    /// <summary>The certificates of a file, without its keys and without any text between them.</summary>
    public static IEnumerable<string> CertificatesOf(string text) => Split(text)
        .Where(block => block.StartsWith(Begin + " CERTIFICATE-", StringComparison.Ordinal))
        .Select(block => block.Split(End)[0] + End + "\n");

    public static bool Contains(string bundle, string certificate) =>
        certificate.Length > 0 && bundle.ReplaceLineEndings("").Contains(certificate.ReplaceLineEndings(""), StringComparison.Ordinal);

    public static string Union(string bundle, string certificate) =>
        Contains(bundle, certificate) ? bundle : $"{bundle.TrimEnd()}\n{certificate}";

    /// <summary>
    /// The names and the expiry of the first certificate, with its common name first. Null if there is none, or if it does not match the
    /// key.
    /// </summary>
    public static (IReadOnlyList<string> Names, DateTimeOffset ExpiresAt)? Read(string text, string? key = null)
    {
        try
        {
            using var certificate = key is null ? X509Certificate2.CreateFromPem(text) : X509Certificate2.CreateFromPem(text, key);
            return (CertificateNames.Of(certificate), certificate.NotAfter);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            return null;
        }
    }
}
