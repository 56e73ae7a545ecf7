using System.Net.Security;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using PgCluster.Adapters.Certificates;

namespace PgCluster.Adapters.Grpc;

/// <summary>Makes the channels that agents, poolers' keepers and etcd are called through.</summary>
internal static class GrpcConnection
{
    /// <summary>
    /// Makes a channel; it connects with the first call, and again with the next one when its connection broke.
    /// </summary>
    /// <param name="address">http for plain-text HTTP/2 with prior knowledge, https for TLS; host and port count, nothing else.</param>
    /// <param name="options">How to connect, and what to accept; null for the defaults.</param>
    /// <exception cref="ArgumentException">TLS options go with an http address.</exception>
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
            (loaded.TargetHost, loaded.ApplicationProtocols) = (address.IdnHost, [SslApplicationProtocol.Http2]);
            return loaded;
        });
        var handler = new SocketsHttpHandler
        {
            // Left to itself the channel connects in its own way: it waits up to two minutes before it tries a peer again that was away,
            // and fails every call meanwhile.
            ConnectCallback = (context, token) => ConnectAsync(context, ssl, token),
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            EnableMultipleHttp2Connections = true,
            // Room for a whole message of usual size, so that its sender need not wait for us in the middle.
            InitialHttp2StreamWindowSize = 1024 * 1024,
            ConnectTimeout = options.ConnectTimeout,
            KeepAlivePingDelay = options.KeepAliveTime,
            KeepAlivePingTimeout = options.KeepAliveTimeout,
            // gRPC servers hang up on clients that ping without a call.
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        };
        return GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            HttpHandler = new UnsentRetry(handler),
            DisposeHttpClient = true,
            MaxReceiveMessageSize = options.MaxReceiveMessageSize,
        });
    }

    /// <summary>Calls once, and gives up after <paramref name="limit"/>, also when the machine's clock is set meanwhile.</summary>
    /// <exception cref="RpcException">The call failed; <see cref="StatusCode.DeadlineExceeded"/> when its time was over.</exception>
    /// <exception cref="OperationCanceledException">The token fired.</exception>
    public static async Task<T> WithinAsync<T>(
        TimeSpan limit, TimeProvider time, Func<CallOptions, AsyncUnaryCall<T>> call, Metadata? headers,
        CancellationToken cancellationToken)
    {
        using var over = new TimeLimit(limit, time, cancellationToken);
        try
        {
            // The server is told too, by the clock that the channel reads.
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

            // The handler would keep its first certificate for good; it makes no handshake on a stream that has had one.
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

/// <summary>How a channel connects, and what it accepts.</summary>
internal record GrpcConnectionOptions
{
    /// <summary>How long one connection may take to be made, TLS included; a call's own deadline may end sooner.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// How long a connection with a call on it may be silent before the peer is asked whether it lives; at least one second.
    /// etcd ends connections that ask more often than every five seconds.
    /// </summary>
    public TimeSpan KeepAliveTime { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long the peer has to answer that; then its calls fail. At least one second.</summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The certificates for an https address; null trusts what the machine trusts and shows no certificate.</summary>
    public GrpcTlsOptions? Tls { get; init; }

    /// <summary>The largest message accepted, in bytes: 4 MiB as in every gRPC implementation, when nothing else is said.</summary>
    public int MaxReceiveMessageSize { get; init; } = 4 * 1024 * 1024;
}
