using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PgCluster.Adapters.Certificates;

/// <summary>Signs certificates with <paramref name="authority"/>, which must include its private key.</summary>
internal sealed class CertificateAuthority(TimeProvider time, X509Certificate2 authority) : IDisposable
{
    /// <summary>The default lifetime of a host's certificate, and the longest that macOS accepts, also from a private CA.</summary>
    public const int DefaultDays = 825;

    private const string ForServers = "1.3.6.1.5.5.7.3.1";
    private const string ForClients = "1.3.6.1.5.5.7.3.2";
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(3650);

    /// <summary>Creates a self-signed CA.</summary>
    internal CertificateAuthority(TimeProvider time, string name)
        : this(time, SelfSigned(name, time.GetUtcNow()))
    {
    }

    /// <summary>The CA's certificate, as PEM.</summary>
    internal string Certificate => authority.ExportCertificatePem() + "\n";

    /// <summary>The private key of a newly created CA, as PEM.</summary>
    internal string ExportKey()
    {
        using var key = authority.GetECDsaPrivateKey()!;
        return key.ExportPkcs8PrivateKeyPem() + "\n";
    }

    /// <summary>Issues a certificate and key, as PEM, for localhost and the given addresses.</summary>
    internal (string Certificate, string Key) Issue(string name, IReadOnlyList<IPAddress> hosts) =>
        Issue(name, ["localhost", "127.0.0.1", .. hosts.Select(host => host.ToString())], Lifetime);

    /// <summary>
    /// Issues a certificate and key, as PEM. Without hosts, it is only a client certificate. It expires no later than the CA.
    /// </summary>
    internal (string Certificate, string Key) Issue(string name, IReadOnlyList<string> hosts, TimeSpan lifetime)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = Request(name, key, isAuthority: false);
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension(hosts.Count > 0 ? [new Oid(ForServers), new Oid(ForClients)] : [new Oid(ForClients)], false));
        if (hosts.Count > 0)
        {
            request.CertificateExtensions.Add(AlternativeNames(hosts));
        }

        var end = time.GetUtcNow() + lifetime;
        return (Sign(request, end < authority.NotAfter ? end : authority.NotAfter), key.ExportPkcs8PrivateKeyPem() + "\n");
    }

    /// <summary>An intermediate certificate, with which a client that trusts this CA accepts the certificates of another.</summary>
    internal string CrossSign(X509Certificate2 other)
    {
        var request = new CertificateRequest(other.SubjectName, other.PublicKey, HashAlgorithmName.SHA256);
        foreach (var extension in other.Extensions)
        {
            request.CertificateExtensions.Add(extension);
        }

        return Sign(request, other.NotAfter);
    }

    public void Dispose() => authority.Dispose();

    private string Sign(CertificateRequest request, DateTimeOffset end)
    {
        if (authority.Extensions.OfType<X509SubjectKeyIdentifierExtension>().FirstOrDefault() is { } identifier)
        {
            request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(identifier));
        }

        using var rsa = authority.GetRSAPrivateKey();
        using var curve = authority.GetECDsaPrivateKey();
        var signer = rsa is null
            ? X509SignatureGenerator.CreateForECDsa(curve!)
            : X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1);
        using var certificate =
            request.Create(authority.SubjectName, signer, time.GetUtcNow().AddHours(-1), end, RandomNumberGenerator.GetBytes(16));
        return certificate.ExportCertificatePem() + "\n";
    }

    private static X509Certificate2 SelfSigned(string name, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return Request(name, key, isAuthority: true).CreateSelfSigned(now.AddHours(-1), now + Lifetime);
    }

    private static CertificateRequest Request(string name, ECDsa key, bool isAuthority)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(name);
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, true));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature | (isAuthority ? X509KeyUsageFlags.KeyCertSign : 0), true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        return request;
    }

    private static X509Extension AlternativeNames(IEnumerable<string> hosts)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts)
        {
            if (IPAddress.TryParse(host, out var address))
            {
                names.AddIpAddress(address);

                // libpq before version 15 compares an address with dNSName entries only.
                names.AddDnsName(host);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        return names.Build();
    }
}
