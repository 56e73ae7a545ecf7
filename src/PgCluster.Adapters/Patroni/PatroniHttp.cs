using System.Net.Security;
using System.Text;
using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Managers.Patroni;

namespace PgCluster.Adapters.Patroni;

/// <summary>Sends requests to Patroni over HTTP. Only requests that change something carry the password.</summary>
internal sealed class PatroniHttp(PatroniConfig config, TimeProvider time) : IPatroniTransport
{
    private const int MostBytes = 4 << 20;

    private readonly Lazy<HttpClient> _client = new(() => CreateClient(config), LazyThreadSafetyMode.PublicationOnly);

    public async Task<PatroniResponse> SendAsync(
        HostPort member, string method, string path, string? json, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(new(method), $"{(config.UsesTls ? "https" : "http")}://{member}{path}");

        // An idle connection would occupy one of Patroni's few threads.
        request.Headers.ConnectionClose = true;
        if (json is not null)
        {
            request.Content = new StringContent(json, Encoding.UTF8, "application/json");
            if (config.User.Length > 0)
            {
                var password = config.ReadPassword?.Invoke() ?? SecretFile.ReadOrEmpty(config.PasswordFile);
                request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{config.User}:{password}")));
            }
        }

        using var limit = new TimeLimit(timeout, time, cancellationToken);
        try
        {
            using var response = await _client.Value.SendAsync(request, limit.Token);
            return new((int)response.StatusCode, await response.Content.ReadAsStringAsync(limit.Token));
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PgClusterException(
                Reason.PatroniUnavailable, $"Patroni at {member} did not respond within {DurationText.Format(timeout)}", e);
        }
        catch (HttpRequestException e)
        {
            string hint;
            if (e.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError)
            {
                hint = "";
            }
            else if (config.UsesTls)
            {
                hint = " (check that Patroni uses TLS, and check patroni.ca_file and patroni.cert_file)";
            }
            else
            {
                hint = " (check whether Patroni requires https://)";
            }

            throw new PgClusterException(
                Reason.PatroniUnavailable, $"could not reach Patroni at {member}: {e.GetBaseException().Message.TrimEnd('.')}{hint}", e);
        }
    }

    public void Dispose()
    {
        if (_client.IsValueCreated)
        {
            _client.Value.Dispose();
        }
    }

    private static HttpClient CreateClient(PatroniConfig config)
    {
        var tls = new GrpcTlsOptions(
            config.CaFile, config.CertFile is "" ? null : config.CertFile, config.KeyFile is "" ? null : config.KeyFile);
        var options = config.CaFile.Length > 0
            ? GrpcCertificates.ForClient(tls)
            : new SslClientAuthenticationOptions { ClientCertificateContext = GrpcCertificates.LoadIdentity(tls) };
        return new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false, SslOptions = options })
        {
            Timeout = Timeout.InfiniteTimeSpan,
            MaxResponseContentBufferSize = MostBytes,
        };
    }
}
