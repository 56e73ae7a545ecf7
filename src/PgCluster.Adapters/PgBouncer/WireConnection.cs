using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using PgCluster.Adapters.Grpc;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>
/// A connection that uses version 3.0 of the PostgreSQL protocol with simple queries only, which is all that PgBouncer's console supports.
/// Not thread-safe. After any exception other than a query's own <see cref="ServerErrorException"/>, the stream may be in the middle of a
/// response: <see cref="IsBroken"/> is then true, and the connection can only be disposed.
/// </summary>
internal sealed class WireConnection : IAsyncDisposable
{
    private const int ProtocolVersion = 196608;
    private const int TlsRequest = 80877103;

    // Console responses are small. A greater length means that the stream is out of sync or uses another protocol.
    private const int MaxMessage = 64 * 1024 * 1024;

    private readonly Socket _socket;
    private Stream? _stream;
    private readonly Dictionary<string, string> _parameters = new(StringComparer.Ordinal);

    // The received bytes that have not been read yet are _buffer[_start.._end].
    private byte[] _buffer = new byte[8192];
    private int _start;
    private int _end;

    // The number of queries that were sent, and whose results have not been read.
    private int _pending;

    private WireConnection(Socket socket) => _socket = socket;

    /// <summary>True when the connection can no longer be used.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>True while the connection appears usable. An idle socket becomes readable when the server closes it.</summary>
    public bool IsOpen => !IsBroken && _pending == 0 && !_socket.Poll(TimeSpan.Zero, SelectMode.SelectRead);

    /// <summary>PgBouncer's version, for example 1.18.0; empty when it reported none.</summary>
    public string Version => _parameters.TryGetValue("server_version", out var version) ? version.Split('/')[0] : "";

    /// <summary>The server and client endpoints; null over a Unix socket.</summary>
    public (IPEndPoint Server, IPEndPoint Client)? Ends =>
        _socket is { RemoteEndPoint: IPEndPoint server, LocalEndPoint: IPEndPoint client } ? (server, client) : null;

    /// <summary>Opens a connection. Over TCP it behaves like libpq's sslmode=prefer, or like verify-full when a CA is configured.</summary>
    /// <exception cref="ServerErrorException">The server refused the login.</exception>
    /// <exception cref="IOException">The connection failed, or the server does not use the PostgreSQL protocol.</exception>
    public static async Task<WireConnection> OpenAsync(
        PgBouncerAddress address, string user, string password, string database, CancellationToken cancellationToken)
    {
        if (address.IsSocket)
        {
            return await OpenAsync(address, user, password, database, tls: false, cancellationToken);
        }

        try
        {
            return await OpenAsync(address, user, password, database, tls: true, cancellationToken);
        }
        catch (TlsException exception) when (address.CaFile.Length > 0)
        {
            throw new IOException(
                $"TLS is required, with a certificate for {address.CertifiedName ?? address.Host} that is signed by {address.CaFile}: "
                    + exception.Message,
                exception);
        }
        catch (TlsException exception)
        {
            try
            {
                return await OpenAsync(address, user, password, database, tls: false, cancellationToken);
            }
            catch (ServerErrorException refusal) when (refusal.Message.Contains("SSL required", StringComparison.Ordinal))
            {
                throw new IOException(
                    $"PgBouncer requires TLS, possibly with a client certificate ({exception.Message}); "
                        + $"set poolers.socket_directory to connect through its Unix socket, which needs neither",
                    exception);
            }
        }
    }

    private static async Task<WireConnection> OpenAsync(
        PgBouncerAddress address, string user, string password, string database, bool tls, CancellationToken cancellationToken)
    {
        var socket = address.IsSocket
            ? new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified)
            : new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        var connection = new WireConnection(socket);
        try
        {
            using (address.IsSocket ? ConfiguredRights.At(address.SocketPath) : default)
            {
                await socket.ConnectAsync(address.ToEndPoint(), cancellationToken);
            }

            address.OnConnected?.Invoke();
            connection._stream = new NetworkStream(socket, ownsSocket: false);
            if (tls)
            {
                await connection.SecureAsync(address, cancellationToken);
            }

            await connection.StartAsync(user, password, database, cancellationToken);
            return connection;
        }
        catch (Exception exception)
        {
            var secured = connection._stream is SslStream;
            connection.IsBroken = true;
            await connection.DisposeAsync();
            if (secured && exception is IOException or AuthenticationException)
            {
                // A server that requires a client certificate may reject the connection only with its first response.
                throw new TlsException(exception);
            }

            // .NET reports a missing file as "Cannot assign requested address".
            if (address.IsSocket && exception is SocketException { SocketErrorCode: SocketError.AddressNotAvailable })
            {
                throw new IOException(
                    "the socket does not exist: PgBouncer is not running, or its unix_socket_dir differs from poolers.socket_directory",
                    exception);
            }

            if (exception is SocketException or ArgumentException or FormatException or OverflowException)
            {
                throw new IOException(exception.Message, exception);
            }

            throw;
        }
    }

    /// <summary>Sends one query and reads its result.</summary>
    public async Task<QueryResult> QueryAsync(string sql, CancellationToken cancellationToken)
    {
        await SendAsync([sql], cancellationToken);
        return await ReceiveAsync(cancellationToken);
    }

    /// <summary>Sends all queries in one write and reads all results, in one round trip.</summary>
    public async Task<IReadOnlyList<QueryResult>> QueryAllAsync(IReadOnlyList<string> queries, CancellationToken cancellationToken)
    {
        if (queries.Count == 0)
        {
            return [];
        }

        await SendAsync(queries, cancellationToken);
        var results = new QueryResult[queries.Count];
        for (var i = 0; i < results.Length; i++)
        {
            results[i] = await ReceiveAsync(cancellationToken);
        }

        return results;
    }

    /// <summary>Sends queries without reading their results.</summary>
    public async Task SendAsync(IReadOnlyList<string> queries, CancellationToken cancellationToken)
    {
        var message = new ArrayBufferWriter<byte>();
        foreach (var sql in queries)
        {
            if (sql.Contains('\0', StringComparison.Ordinal))
            {
                throw new ArgumentException("a query cannot contain a zero byte", nameof(queries));
            }

            WireMessages.WriteMessage(message, (byte)'Q', Encoding.UTF8.GetBytes(sql + '\0'));
        }

        _pending += queries.Count;
        await FlushAsync(message.WrittenMemory, cancellationToken);
    }

    /// <summary>Reads the result of the oldest pending query. A query's error is returned in the result, not thrown.</summary>
    public async Task<QueryResult> ReceiveAsync(CancellationToken cancellationToken)
    {
        // The message types are T RowDescription, D DataRow, C CommandComplete, E ErrorResponse and Z ReadyForQuery.
        var result = new QueryResult();
        try
        {
            while (true)
            {
                var (type, body) = await ReadMessageAsync(cancellationToken);
                switch (type)
                {
                    case (byte)'T':
                        result.SetColumns(WireMessages.ReadColumns(body.Span));
                        break;
                    case (byte)'D':
                        result.Add(WireMessages.ReadRow(body.Span));
                        break;
                    case (byte)'C':
                        result.Tag = WireMessages.ReadString(body.Span, out _);
                        break;
                    case (byte)'E':
                        result.Error = WireMessages.ReadError(body.Span);
                        if (result.Error.Severity is not "ERROR")
                        {
                            throw new IOException($"the server terminated the connection: {result.Error.Message}", result.Error);
                        }

                        break;
                    case (byte)'Z':
                        _pending--;
                        return result;
                    default:
                        HandleOtherMessage(type, body.Span);
                        break;
                }
            }
        }
        catch (Exception exception)
        {
            IsBroken = true;
            if (exception is SocketException or ArgumentException or FormatException or OverflowException)
            {
                throw new IOException(exception.Message, exception);
            }

            throw;
        }
    }

    /// <summary>Sends Terminate if the connection is idle, and closes it.</summary>
    public ValueTask DisposeAsync()
    {
        try
        {
            if (!IsBroken && _pending == 0)
            {
                // Do not block: a full send buffer means that the server is not reading.
                _socket.SendTimeout = 1;
                _stream?.Write([(byte)'X', 0, 0, 0, 4]);
            }
            else if (_socket.ProtocolType == ProtocolType.Tcp)
            {
                // Discard unsent data. Otherwise a PAUSE could arrive after the RESUME that another connection sends next.
                _socket.LingerState = new LingerOption(true, 0);
            }
        }
        catch (Exception exception) when (exception is SocketException or IOException or ObjectDisposedException)
        {
            // The connection is already closed.
        }
        finally
        {
            IsBroken = true;
            _stream?.Dispose();
            _socket.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    /// <summary>Requests TLS, and performs the handshake if the server agrees.</summary>
    private async Task SecureAsync(PgBouncerAddress address, CancellationToken cancellationToken)
    {
        var request = new byte[8];
        BinaryPrimitives.WriteInt32BigEndian(request, request.Length);
        BinaryPrimitives.WriteInt32BigEndian(request.AsSpan(4), TlsRequest);
        await FlushAsync(request, cancellationToken);

        // Read exactly one byte, because the following bytes belong to TLS.
        var answer = new byte[1];
        await _stream!.ReadExactlyAsync(answer, cancellationToken);
        if (answer[0] is not ((byte)'S' or (byte)'N'))
        {
            throw new FormatException("the server does not use the PostgreSQL protocol");
        }

        if (answer[0] == (byte)'S')
        {
            // Without a CA, TLS prevents eavesdropping but not impersonation.
#pragma warning disable CA5359
            var options = address.CaFile.Length > 0
                ? GrpcCertificates.ForClient(new GrpcTlsOptions(address.CaFile, null, null))
                : new SslClientAuthenticationOptions { RemoteCertificateValidationCallback = (_, _, _, _) => true };
#pragma warning restore CA5359
            options.TargetHost = address.CertifiedName ?? address.Host;
            var secure = new SslStream(_stream, leaveInnerStreamOpen: false);
            _stream = secure;
            await secure.AuthenticateAsClientAsync(options, cancellationToken);
        }
        else if (address.CaFile.Length > 0)
        {
            throw new TlsException(new IOException("PgBouncer does not offer TLS; set client_tls_sslmode in its configuration"));
        }
    }

    private async Task StartAsync(string user, string password, string database, CancellationToken cancellationToken)
    {
        var startup = new ArrayBufferWriter<byte>();
        var text = Encoding.UTF8.GetBytes($"user\0{user}\0database\0{database}\0application_name\0pgcluster\0client_encoding\0UTF8\0\0");
        var head = startup.GetSpan(8);
        BinaryPrimitives.WriteInt32BigEndian(head, 8 + text.Length);
        BinaryPrimitives.WriteInt32BigEndian(head[4..], ProtocolVersion);
        startup.Advance(8);
        startup.Write(text);
        await FlushAsync(startup.WrittenMemory, cancellationToken);

        // The server sends R (Authentication) messages, and ends with Z (ReadyForQuery) or E (ErrorResponse). The codes of R are 0 for
        // success, 3 for a cleartext password, 5 for MD5, and 10, 11 and 12 for the start, continuation and end of SASL.
        ScramExchange? scram = null;
        var isServerVerified = false;
        while (true)
        {
            var (type, body) = await ReadMessageAsync(cancellationToken);
            switch (type)
            {
                case (byte)'Z' when scram is not null && !isServerVerified:
                    throw new FormatException("the server did not send its SCRAM signature");
                case (byte)'Z':
                    return;
                case (byte)'E':
                    throw WireMessages.ReadError(body.Span);
                case (byte)'R':
                    var method = BinaryPrimitives.ReadInt32BigEndian(body.Span);
                    byte[]? reply = null;
                    switch (method)
                    {
                        case 0:
                            if (scram is not null && !isServerVerified)
                            {
                                throw new FormatException("the server did not send its SCRAM signature");
                            }

                            break;
                        case 3:
                            reply = Encoding.UTF8.GetBytes(password + '\0');
                            break;
                        case 5:
                            reply = WireMessages.Md5Password(user, password, body.Span.Slice(4, 4));
                            break;
                        case 10:
                            scram = new ScramExchange(password);
                            reply = WireMessages.FirstSaslResponse(body.Span[4..], scram);
                            break;
                        case 11 when scram is not null:
                            reply = Encoding.UTF8.GetBytes(scram.ClientFinal(Encoding.UTF8.GetString(body.Span[4..])));
                            break;
                        case 12 when scram is not null:
                            isServerVerified = scram.IsServerGenuine(Encoding.UTF8.GetString(body.Span[4..]));
                            if (!isServerVerified)
                            {
                                throw new FormatException("the server's SCRAM signature is incorrect");
                            }

                            break;
                        default:
                            throw new FormatException($"the server requested authentication method {method}, which is not supported");
                    }

                    if (reply is not null)
                    {
                        var message = new ArrayBufferWriter<byte>();
                        WireMessages.WriteMessage(message, (byte)'p', reply);
                        await FlushAsync(message.WrittenMemory, cancellationToken);
                    }

                    break;
                default:
                    HandleOtherMessage(type, body.Span);
                    break;
            }
        }
    }

    /// <summary>Handles asynchronous messages, and ignores those that carry nothing of interest.</summary>
    private void HandleOtherMessage(byte type, ReadOnlySpan<byte> body)
    {
        switch (type)
        {
            case (byte)'S':
                var name = WireMessages.ReadString(body, out var used);
                _parameters[name] = WireMessages.ReadString(body[used..], out _);
                break;

            // BackendKeyData, NoticeResponse, NotificationResponse and EmptyQueryResponse.
            case (byte)'K' or (byte)'N' or (byte)'A' or (byte)'I':
                break;
            default:
                throw new FormatException($"unexpected message type {type} in the simple query protocol");
        }
    }

    private async Task FlushAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        try
        {
            await _stream!.WriteAsync(bytes, cancellationToken);
        }
        catch (Exception exception)
        {
            IsBroken = true;
            if (exception is SocketException)
            {
                throw new IOException(exception.Message, exception);
            }

            throw;
        }
    }

    /// <summary>Reads one message. The body is valid only until the next message is read.</summary>
    private async ValueTask<(byte Type, ReadOnlyMemory<byte> Body)> ReadMessageAsync(CancellationToken cancellationToken)
    {
        await FillAsync(5, cancellationToken);
        var type = _buffer[_start];
        var length = BinaryPrimitives.ReadInt32BigEndian(_buffer.AsSpan(_start + 1));
        if (length is < 4 or > MaxMessage)
        {
            throw new FormatException($"invalid message length {length}: the server does not use the PostgreSQL protocol");
        }

        await FillAsync(1 + length, cancellationToken);
        var body = _buffer.AsMemory(_start + 5, length - 4);
        _start += 1 + length;
        return (type, body);
    }

    private async ValueTask FillAsync(int wanted, CancellationToken cancellationToken)
    {
        if (_end - _start >= wanted)
        {
            return;
        }

        if (_buffer.Length - _start < wanted)
        {
            var target = wanted > _buffer.Length ? new byte[Math.Max(wanted, 2 * _buffer.Length)] : _buffer;
            _buffer.AsSpan(_start, _end - _start).CopyTo(target);
            _buffer = target;
            _end -= _start;
            _start = 0;
        }

        while (_end - _start < wanted)
        {
            var read = await _stream!.ReadAsync(_buffer.AsMemory(_end), cancellationToken);
            if (read == 0)
            {
                throw new EndOfStreamException("the server closed the connection");
            }

            _end += read;
        }
    }

    /// <summary>A TLS connection failed before the login completed.</summary>
    private sealed class TlsException(Exception cause) : Exception(cause.InnerException?.Message ?? cause.Message, cause);
}
