using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PgCluster.Adapters.Certificates;

namespace PgCluster.Adapters.Grpc;

/// <summary>Loads the files of <see cref="GrpcTlsOptions"/> for a TLS client or server.</summary>
internal static class GrpcCertificates
{
    /// <summary>The server's certificate must chain to the CA, and name the host or address of the connection.</summary>
    /// <exception cref="PgClusterException">InvalidConfiguration: the file in Target is missing or invalid.</exception>
    public static SslClientAuthenticationOptions ForClient(GrpcTlsOptions tls)
    {
        return new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = TrustOnly(tls.CaFile),
            ClientCertificateContext = LoadIdentity(tls),
            // A resumed session would skip the check of the certificate files this process was started with.
            AllowTlsResume = false,
        };
    }

    /// <summary>The handshake fails unless the client presents a certificate of the CA.</summary>
    /// <exception cref="PgClusterException">InvalidConfiguration: the file in Target is missing or invalid.</exception>
    public static SslServerAuthenticationOptions ForServer(GrpcTlsOptions tls)
    {
        return new SslServerAuthenticationOptions
        {
            CertificateChainPolicy = TrustOnly(tls.CaFile),
            ServerCertificateContext = LoadIdentity(tls)
                ?? throw Unusable("a TLS server needs a certificate and a private key in addition to the CA file", tls.CaFile, null),
            ClientCertificateRequired = true,
            AllowTlsResume = false,
            ApplicationProtocols = [SslApplicationProtocol.Http2],
        };
    }

    private static X509ChainPolicy TrustOnly(string caFile)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            // A cluster's own CA publishes no revocation list, and an attempt to download one would block the handshake.
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        try
        {
            policy.CustomTrustStore.ImportFromPem(ConfiguredFile.ReadAllText(caFile));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw Unusable($"could not read CA file '{caFile}': {e.Message}", caFile, e);
        }

        return policy.CustomTrustStore.Count > 0
            ? policy
            : throw Unusable($"CA file '{caFile}' contains no PEM certificate", caFile, null);
    }

    internal static SslStreamCertificateContext? LoadIdentity(GrpcTlsOptions tls)
    {
        if (tls.CertFile is null && tls.KeyFile is null)
        {
            return null;
        }

        if (tls.CertFile is null || tls.KeyFile is null)
        {
            string given = tls.CertFile ?? tls.KeyFile!;
            throw Unusable($"a certificate and its private key must be set together, but only '{given}' is set", given, null);
        }

        try
        {
            var pem = ConfiguredFile.ReadAllText(tls.CertFile);
            X509Certificate2 certificate = X509Certificate2.CreateFromPem(pem, ConfiguredFile.ReadAllText(tls.KeyFile));
            if (OperatingSystem.IsWindows())
            {
                using X509Certificate2 inMemory = certificate;
                certificate = StoredKeys.OfProcess.Import(inMemory);
            }

            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(pem);
            return SslStreamCertificateContext.Create(certificate, chain, offline: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw Unusable($"could not load certificate '{tls.CertFile}' with key '{tls.KeyFile}': {e.Message}", tls.CertFile, e);
        }
    }

    private static PgClusterException Unusable(string message, string file, Exception? inner) =>
        new(Reason.InvalidConfiguration, message, inner) { Target = file };
}

/// <summary>The PEM files of a client or server for mutual TLS.</summary>
/// <param name="CaFile">The CAs that a peer must chain to. The system's CAs are not trusted.</param>
/// <param name="CertFile">The certificate to present, followed by its intermediates; null for a client without one.</param>
/// <param name="KeyFile">The certificate's private key, not encrypted; null exactly when <paramref name="CertFile"/> is.</param>
internal sealed record GrpcTlsOptions(string CaFile, string? CertFile, string? KeyFile);
