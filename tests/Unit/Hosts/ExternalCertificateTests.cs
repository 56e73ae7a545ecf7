using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PgCluster.Adapters.Certificates;
using PgCluster.Engine.Configuration;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class ExternalCertificateTests
{
    private const string ForClients = "1.3.6.1.5.5.7.3.2";

    private static readonly DateTimeOffset Issued = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly X509Certificate2 Root = Issue("root", issuer: null, Authority());
    private static readonly X509Certificate2 Intermediate = Issue("intermediate", Root, Authority());
    private static readonly X509Certificate2 Leaf = Issue("leaf", Intermediate, Wildcard());

    [Fact]
    public void A_wildcard_with_its_intermediate_is_accepted_in_any_line_ending()
    {
        var chain = ("Bag Attributes\n" + Pem(Leaf, Intermediate)).ReplaceLineEndings("\r\n");

        Assert.Null(FindFault(new(chain, Pem(Root)) { Key = KeyOf(Leaf) }));
    }

    [Fact]
    public void A_missing_intermediate_is_named() =>
        Assert.StartsWith("its issuer CN=intermediate is neither", FindFault(new(Pem(Leaf), Pem(Root))));

    [Fact]
    public void Another_root_is_refused() =>
        Assert.StartsWith("its issuer CN=root", FindFault(new(Pem(Leaf, Intermediate), Pem(Issue("other", null, Authority())))));

    [Fact]
    public void A_chain_in_reverse_order_does_not_match_the_key() =>
        Assert.Contains("does not belong to the first", FindFault(new(Pem(Intermediate, Leaf), Pem(Root)) { Key = KeyOf(Leaf) }));

    [Fact]
    public void An_encrypted_key_is_named()
    {
        using var key = Leaf.GetECDsaPrivateKey()!;
        var encrypted = key.ExportEncryptedPkcs8PrivateKeyPem("secret", new(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1));

        Assert.Contains("is encrypted", FindFault(new(Pem(Leaf, Intermediate), Pem(Root)) { Key = encrypted }));
    }

    [Fact]
    public void A_file_that_is_not_PEM_is_named() =>
        Assert.StartsWith("certificate.cert_file has no certificate", FindFault(new(Convert.ToBase64String(Leaf.RawData), Pem(Root))));

    [Fact]
    public void A_certificate_for_clients_is_refused()
    {
        using var client = Issue("client", Root, Wildcard(), new X509EnhancedKeyUsageExtension([new(ForClients)], critical: false));

        Assert.Contains("not a server certificate", FindFault(new(Pem(client), Pem(Root))));
    }

    [Theory]
    [InlineData("pg01.db.example.com", -1, "is valid only from")]
    [InlineData("pg01.db.example.com", 91, "is valid only from")]
    [InlineData("shop.example.com", 1, "it is not valid for shop.example.com")]
    public void The_dates_and_the_names_must_fit(string name, int day, string fault) =>
        Assert.Contains(fault, new ExternalCertificate(Pem(Leaf, Intermediate), Pem(Root)).FindFault([name], Issued.AddDays(day)));

    [Theory]
    [InlineData(null, false, true, true, null)]
    [InlineData(null, false, true, false, "get a certificate that also names")]
    [InlineData(null, false, false, false, null)]
    [InlineData(true, true, false, true, null)]
    [InlineData(true, true, false, false, "first apply certificate.verify_address = false")]
    [InlineData(false, true, false, false, null)]
    [InlineData(false, false, true, true, "first apply the new certificate")]
    [InlineData(false, true, true, true, null)]
    public void No_pooler_meets_a_certificate_without_the_address_that_it_verifies(
        bool? verified, bool hadAddress, bool verifies, bool hasAddress, string? remedy)
    {
        var own = Documents.Of(3).Config;
        var node = own.Nodes[0];
        var address = new SubjectAlternativeNameBuilder();
        address.AddIpAddress(IPAddress.Parse(node.Host));
        using var withAddress = Issue("address", Root, address.Build());
        string Chain(bool isNamed) => Pem(isNamed ? withAddress : Leaf);
        ClusterConfig Config(bool verifyAddress) =>
            own with { Certificate = new() { CertFile = "shop.pem", CaFile = "ca.pem", VerifyAddress = verifyAddress } };
        var before = verified is { } value ? Config(value) : own;

        var check = CertificateChecks.FindMissingAddress(node, (before, Chain(hadAddress)), (Config(verifies), Chain(hasAddress)));

        Assert.Equal(remedy is null, check is null);
        Assert.StartsWith(remedy ?? "", check?.Remedy ?? "");
    }

    [Theory]
    [InlineData(2048, false, null)]
    [InlineData(1024, false, "has 1024 bits")]
    [InlineData(2048, true, "cannot bind a login")]
    public void A_key_or_signature_that_the_programs_cannot_use_is_refused(int bits, bool hasPss, string? fault)
    {
        using var key = RSA.Create(bits);
        var padding = hasPss ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
        using var certificate = new CertificateRequest("CN=rsa", key, HashAlgorithmName.SHA256, padding)
            .CreateSelfSigned(Issued, Issued.AddDays(90));

        var found = new ExternalCertificate(Pem(certificate), Pem(certificate)).FindFault([], Issued.AddDays(1));

        Assert.Equal(fault is null, found is null);
        Assert.Contains(fault ?? "", found ?? "");
    }

    [Fact]
    public void A_virtual_address_needs_a_DNS_name_or_its_own_entry_in_the_certificate()
    {
        var own = Documents.Of(3).Config;
        var config = own with { VirtualAddress = own.VirtualAddress with { Ip = "10.0.0.10" } };
        var named = config with { Certificate = new() { Names = ["shop.db.example.com"] } };

        Assert.Equal(CheckStatus.Failed, CertificateChecks.FindUnnamedVirtualAddress(config, Pem(Leaf))?.Status);
        Assert.Null(CertificateChecks.FindUnnamedVirtualAddress(named, Pem(Leaf)));
    }

    [Fact]
    public void A_certificate_that_may_have_expired_is_still_checked_otherwise()
    {
        var later = Issued.AddDays(200);

        Assert.Null(new ExternalCertificate(Pem(Leaf, Intermediate), Pem(Root)) { MayHaveExpired = true }.FindFault([], later));
        Assert.StartsWith("its issuer", new ExternalCertificate(Pem(Leaf), Pem(Root)) { MayHaveExpired = true }.FindFault([], later));
    }

    [Fact]
    public void Only_a_valid_renewal_replaces_the_copy_that_the_servers_read()
    {
        var folder = Directory.CreateTempSubdirectory().FullName;
        var files = new CertificateConfig { CertFile = folder + "/shop.pem", KeyFile = folder + "/shop.key", CaFile = folder + "/ca.pem" };
        var config = Documents.Of(3).Config with { Certificate = files with { Domain = "db.example.com", VerifyAddress = false } };
        var copy = folder + "/accepted.pem";
        using var renewed = Issue("renewed", Root, Wildcard());
        using var unnamed = Issue("unnamed", Root);
        try
        {
            File.WriteAllText(files.CaFile, Pem(Root));
            Assert.Null(Offer(Pem(Leaf, Intermediate).ReplaceLineEndings("\r\n"), KeyOf(Leaf)));
            var first = File.ReadAllText(copy);
            Assert.Equal(Pem(Leaf, Intermediate) + KeyOf(Leaf) + "\n", first);

            Assert.Contains("does not belong", Offer(Pem(renewed), KeyOf(Leaf)));
            Assert.StartsWith("its issuer", Offer(Pem(Leaf), KeyOf(Leaf)));
            Assert.StartsWith("it is not valid for", Offer(Pem(unnamed), KeyOf(unnamed)));
            Assert.Contains("has no certificate", Offer("", ""));
            Assert.Equal(first, File.ReadAllText(copy));

            // Some tools keep the key and the certificate in one file.
            Assert.Null(Offer(KeyOf(renewed) + "\n" + Pem(renewed), KeyOf(renewed) + "\n" + Pem(renewed)));
            Assert.Equal(Pem(renewed) + KeyOf(renewed) + "\n", File.ReadAllText(copy));
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }

        string? Offer(string chain, string key)
        {
            File.WriteAllText(files.CertFile, chain);
            File.WriteAllText(files.KeyFile, key);
            return AcceptedCertificate.Refresh(config, "pg01", copy, Issued.AddDays(1));
        }
    }

    private static string? FindFault(ExternalCertificate certificate) => certificate.FindFault(["pg01.db.example.com"], Issued.AddDays(1));

    private static string Pem(params X509Certificate2[] chain) => string.Concat(chain.Select(one => one.ExportCertificatePem() + "\n"));

    private static string KeyOf(X509Certificate2 certificate)
    {
        using var key = certificate.GetECDsaPrivateKey()!;
        return key.ExportPkcs8PrivateKeyPem();
    }

    private static X509BasicConstraintsExtension Authority() => X509BasicConstraintsExtension.CreateForCertificateAuthority();

    private static X509Extension Wildcard()
    {
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("*.db.example.com");
        return names.Build();
    }

    private static X509Certificate2 Issue(string name, X509Certificate2? issuer, params X509Extension[] extensions)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=" + name, key, HashAlgorithmName.SHA256);
        Array.ForEach(extensions, request.CertificateExtensions.Add);
        if (issuer is null)
        {
            return request.CreateSelfSigned(Issued, Issued.AddDays(90));
        }

        using var signed = request.Create(issuer, Issued, Issued.AddDays(90), [(byte)name.Length]);
        return signed.CopyWithPrivateKey(key);
    }
}
