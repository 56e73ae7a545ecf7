using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Operations;

namespace PgCluster.Adapters.Certificates;

/// <summary>
/// Reads the certificate that a port presents, which may be older than its file. The result is null for a port that has no TLS or does not
/// respond. No data is sent after the handshake, so the certificate is not verified.
/// </summary>
internal sealed class ServedCertificates(TimeSpan timeout, TimeProvider time)
{
    // PostgreSQL's SSLRequest message: its length, and the code 80877103.
    private static readonly byte[] SslRequest = [0, 0, 0, 8, 0x04, 0xD2, 0x16, 0x2F];

    /// <summary>For PostgreSQL and PgBouncer.</summary>
    public Task<CertificateExpiry?> OfPostgresAsync(string program, HostPort address, CancellationToken cancellationToken) =>
        ReadAsync(program, address, () => new(), cancellationToken);

    /// <summary>Presents the client's certificate, because etcd logs every handshake without one.</summary>
    public Task<CertificateExpiry?> OfEtcdAsync(Uri url, EtcdConfig etcd, CancellationToken cancellationToken) => ReadAsync(
        CertificateExpiry.Etcd, new(url.IdnHost, url.Port),
        () => etcd.CertFile.Length == 0 ? new() : GrpcCertificates.ForClient(new(etcd.CaFile, etcd.CertFile, etcd.KeyFile)),
        cancellationToken);

    /// <summary>Why a client with these CAs rejects a server; null if it accepts the certificate, or gets none.</summary>
    public async Task<string?> WhyUntrustedAsync(HostPort address, string caFile, bool verifiesName, CancellationToken cancellationToken)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.ImportFromPemFile(caFile);
        var errors = SslPolicyErrors.None;
        await ReadAsync(
            CertificateExpiry.Postgres, address, () => new() { CertificateChainPolicy = policy }, cancellationToken, e => errors = e);
        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors))
        {
            return $"it has expired, or no CA in {caFile} has signed it";
        }

        if (verifiesName && errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch))
        {
            return $"it is not valid for {address.Host}";
        }

        return null;
    }

    /// <summary>Why a server's certificate cannot be accepted for this name; null if it can, or the server has no TLS.</summary>
    public async Task<string?> WhyNotValidForAsync(HostPort address, string name, CancellationToken cancellationToken)
    {
        SslPolicyErrors? errors = null;
        var served = await ReadAsync(
            CertificateExpiry.Postgres, address, () => new() { TargetHost = name }, cancellationToken, e => errors = e);
        if (errors is null)
        {
            // No certificate was validated. A result without one means that the handshake has timed out.
            return served is null ? null : "was not presented in time";
        }

        return errors.Value.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) ? "is not valid" : null;
    }

    private static async Task<bool> StartTlsAsync(NetworkStream stream, CancellationToken cancellationToken)
    {
        var response = new byte[1];
        await stream.WriteAsync(SslRequest, cancellationToken);
        await stream.ReadExactlyAsync(response, cancellationToken);
        return response[0] == 'S';
    }

    private async Task<CertificateExpiry?> ReadAsync(
        string program, HostPort address, Func<SslClientAuthenticationOptions> createOptions, CancellationToken cancellationToken,
        Action<SslPolicyErrors>? validated = null)
    {
        CertificateExpiry? served = null;
        var isOpen = false;
        using var limit = new TimeLimit(timeout, time, cancellationToken);
        try
        {
            using var socket = await KnownHost.Of(address.Host).ConnectAsync(address.Port, limit.Token);
            await using var stream = new NetworkStream(socket);
            isOpen = true;
            if (program == CertificateExpiry.Etcd || await StartTlsAsync(stream, limit.Token))
            {
                var options = createOptions();
                options.TargetHost ??= address.Host;
                options.AllowTlsResume = false;
                options.CertificateChainPolicy ??=
                    new() { TrustMode = X509ChainTrustMode.CustomRootTrust, DisableCertificateDownloads = true };
                options.RemoteCertificateValidationCallback = (_, certificate, _, errors) =>
                {
                    validated?.Invoke(errors);
                    served = certificate is X509Certificate2 leaf
                        ? new(program, leaf.NotAfter, "") { Thumbprint = leaf.GetCertHashString(HashAlgorithmName.SHA256) }
                        : null;
                    return served is not null;
                };
                await using var secured = new SslStream(stream);
                await secured.AuthenticateAsClientAsync(options, limit.Token);

                // PostgreSQL logs a connection that ends without this.
                await secured.ShutdownAsync();
            }
        }
        catch (Exception e)
            when (e is SocketException or IOException or AuthenticationException or OperationCanceledException or PgClusterException)
        {
            cancellationToken.ThrowIfCancellationRequested();

            // Other checks report a closed port.
            if (served is null && isOpen && limit.IsOver)
            {
                served = new(program, DateTimeOffset.MaxValue, "the port did not respond in time");
            }
        }

        return served;
    }
}
