using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PgCluster.Adapters.Certificates;

namespace PgCluster.Tests.Unit.Access;

/// <summary>The certificate requirements of macOS and Windows that can be checked on another platform.</summary>
public sealed class WorkstationCertificateTests : IDisposable
{
    private readonly CertificateAuthority _authority = new(TimeProvider.System, "test");

    [Fact]
    public void The_default_lifetime_is_within_the_limit_of_macOS()
    {
        using var certificate = Issue();

        Assert.True(certificate.NotAfter.ToUniversalTime() - certificate.NotBefore.ToUniversalTime() <= new TimeSpan(825, 1, 0, 0));
    }

    [Fact]
    public void A_key_is_imported_once_and_released_with_the_store()
    {
        using X509Certificate2 one = Issue(), renewed = Issue();
        using var keys = new StoredKeys();

        var imported = keys.Import(one);

        Assert.True(imported.HasPrivateKey);
        Assert.Same(imported, keys.Import(one));
        Assert.NotSame(imported, keys.Import(renewed));
        keys.Dispose();
        Assert.Throws<CryptographicException>(() => imported.Subject);
    }

    public void Dispose() => _authority.Dispose();

    private X509Certificate2 Issue()
    {
        var (certificate, key) = _authority.Issue("pg01", ["db"], TimeSpan.FromDays(CertificateAuthority.DefaultDays));
        return X509Certificate2.CreateFromPem(certificate, key);
    }
}
