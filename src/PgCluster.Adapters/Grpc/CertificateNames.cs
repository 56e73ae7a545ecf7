using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PgCluster.Adapters.Grpc;

/// <summary>The common name of a certificate, followed by the names and addresses for which it is valid.</summary>
internal static class CertificateNames
{
    internal static IReadOnlyList<string> Of(X509Certificate2 certificate)
    {
        var names = new List<string> { certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false) };
        foreach (var alternative in certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>())
        {
            names.AddRange(alternative.EnumerateDnsNames());
            names.AddRange([.. alternative.EnumerateIPAddresses().Select(a => a.ToString()).Except(names, StringComparer.Ordinal)]);
        }

        return names;
    }

    /// <summary>Null if no PEM file is named, or it is unreadable. A connection that uses the file reports the error.</summary>
    internal static IReadOnlyList<string>? Read(string file)
    {
        try
        {
            using var certificate = file.Length == 0 ? null : X509Certificate2.CreateFromPem(ConfiguredFile.ReadAllText(file));
            return certificate is null ? null : Of(certificate);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            return null;
        }
    }
}
