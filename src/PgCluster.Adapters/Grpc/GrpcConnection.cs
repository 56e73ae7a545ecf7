using System.Net.Security;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using PgCluster.Adapters.Certificates;

namespace PgCluster.Adapters.Grpc;

/// <summary>Creates the channels to agents, pooler controllers and etcd.</summary>
internal static class GrpcConnection
{
    /// <summary>Creates a channel that connects on the first call, and reconnects on the next call after a failure.</summary>
    /// <param name="address">http for plain-text HTTP/2 with prior knowledge, https for TLS. Only host and port are used.</param>
    /// <exception cref="ArgumentException">TLS options are combined with an http address.</exception>
    /// <exception cref="PgClusterException">InvalidConfiguration: a certificate file cannot be used.</exception>
    public static GrpcChannel Open(Uri address, GrpcConnectionOptions? options = null)
    {
        options ??= new GrpcConnectionOptions();
        if (options.Tls is not null && address.Scheme != Uri.UriSchemeHttps)
        {
            // Certificates that are configured and then not used would be a silent downgrade.
            throw new ArgumentException($"TLS is configured, but '{address}' is not an https address", nameof(address));
        }

        var ssl = options.Tls is null ? null : new Renewable<SslClientAuthenticationOptions>(options.Tls, files =>
        {
            var loaded = GrpcCertificates.ForClient(files);
            loaded.TargetHost = address.IdnHost;
            loaded.ApplicationProtocols = [SslApplicationProtocol.Http2];
            return loaded;
        });
        var handler = new SocketsHttpHandler
        {
            // Without a callback, the channel waits up to two minutes before it reconnects, and fails every call meanwhile.
            ConnectCallback = (context, token) => ConnectAsync(context, ssl, token),
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            EnableMultipleHttp2Connections = true,
            // Large enough for a typical message, so that flow control does not stall its sender.
            InitialHttp2StreamWindowSize = 1024 * 1024,
            ConnectTimeout = options.ConnectTimeout,
            KeepAlivePingDelay = options.KeepAliveTime,
            KeepAlivePingTimeout = options.KeepAliveTimeout,
            // gRPC servers disconnect clients that ping without an active call.
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        };
        return GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            HttpHandler = new UnsentRetry(handler),
            DisposeHttpClient = true,
            MaxReceiveMessageSize = options.MaxReceiveMessageSize,
        });
    }

    /// <summary>Calls once, with a timeout that changes of the system clock do not affect.</summary>
    /// <exception cref="RpcException">The call failed; <see cref="StatusCode.DeadlineExceeded"/> for a timeout.</exception>
    public static async Task<T> WithinAsync<T>(
        TimeSpan limit, TimeProvider time, Func<CallOptions, AsyncUnaryCall<T>> call, Metadata? headers,
        CancellationToken cancellationToken)
    {
        using var over = new TimeLimit(limit, time, cancellationToken);
        try
        {
            // The server gets the deadline too. The channel compares it with the system clock.
            var deadline = TimeProvider.System.GetUtcNow().UtcDateTime + limit;
            return await call(new CallOptions(headers, deadline, over.Token));
        }
        catch (RpcException) when (cancellationToken.IsCancellationRequested)
        {
            throw new OperationCanceledException(cancellationToken);
        }
        catch (RpcException e) when (over.IsOver)
        {
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, $"no response within {limit.TotalSeconds:0.###} s", e));
        }
    }

    private static async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context, Renewable<SslClientAuthenticationOptions>? ssl, CancellationToken cancellationToken)
    {
        var socket = await KnownHost.Of(context.DnsEndPoint.Host).ConnectAsync(context.DnsEndPoint.Port, cancellationToken);
        SslStream? secured = null;
        try
        {
            var stream = new NetworkStream(socket, ownsSocket: true);
            if (ssl is null)
            {
                return stream;
            }

            // The handler would keep its first certificate indefinitely. It skips its handshake on a stream that already uses TLS.
            secured = new SslStream(stream);
            await secured.AuthenticateAsClientAsync(ssl.Current(), cancellationToken);
            return secured;
        }
        catch
        {
            secured?.Dispose();
            socket.Dispose();
            throw;
        }
    }
}

internal record GrpcConnectionOptions
{
    /// <summary>Includes the TLS handshake. A call's own deadline may expire earlier.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The idle time before a keepalive ping during a call; at least one second. etcd closes connections that ping more often than every
    /// five seconds.
    /// </summary>
    public TimeSpan KeepAliveTime { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long to wait for the response to a ping before the calls fail; at least one second.</summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The certificates for an https address; null to trust the system's CAs and present no certificate.</summary>
    public GrpcTlsOptions? Tls { get; init; }

    /// <summary>In bytes. The default is the usual one of gRPC.</summary>
    public int MaxReceiveMessageSize { get; init; } = 4 * 1024 * 1024;
}
