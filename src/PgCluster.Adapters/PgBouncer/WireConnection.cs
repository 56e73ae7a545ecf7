using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using PgCluster.Adapters.Grpc;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>
/// One connection of PostgreSQL's protocol, version 3.0, with the simple query protocol only: all that PgBouncer's console speaks.
/// Not for two callers at a time. After any exception other than a query's own <see cref="ServerErrorException"/> the stream may stand in
/// the middle of an answer: <see cref="IsBroken"/> is then true and the connection is only good for disposing.
/// </summary>
internal sealed class WireConnection : IAsyncDisposable
{
    private const int ProtocolVersion = 196608;
    private const int TlsRequest = 80877103;

    // The console's answers are small; a length beyond this means that we do not read what we think.
    private const int MaxMessage = 64 * 1024 * 1024;

    private readonly Socket _socket;
    private Stream? _stream;
    private readonly Dictionary<string, string> _parameters = new(StringComparer.Ordinal);
    private byte[] _buffer = new byte[8192];
    private int _start;
    private int _end;
    private int _pending;

    private WireConnection(Socket socket) => _socket = socket;

    /// <summary>True when nothing more can be asked of it.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>
    /// True while it can be asked something, as far as this end knows: one that the other end has closed since its last answer has that to
    /// read.
    /// </summary>
    public bool IsOpen => !IsBroken && _pending == 0 && !_socket.Poll(TimeSpan.Zero, SelectMode.SelectRead);

    /// <summary>PgBouncer's version, for example 1.18.0; empty when it said none.</summary>
    public string Version => _parameters.TryGetValue("server_version", out var version) ? version.Split('/')[0] : "";

    /// <summary>The server's end and this one's; null over a Unix socket.</summary>
    public (IPEndPoint Server, IPEndPoint Client)? Ends =>
        _socket is { RemoteEndPoint: IPEndPoint server, LocalEndPoint: IPEndPoint client } ? (server, client) : null;

    /// <summary>
    /// Opens one. Over TCP it is under TLS where the server has it, whoever the server is, as with libpq's sslmode=prefer; with a CA as
    /// with verify-full.
    /// </summary>
    /// <exception cref="ServerErrorException">The server refused the login.</exception>
    /// <exception cref="IOException">Nothing listens there, or what does is no PostgreSQL.</exception>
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
                $"poolers.ca_file asks for TLS with a certificate of {address.CaFile} for {address.Host}: {exception.Message}", exception);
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
                    $"it wants TLS, and perhaps a certificate of its clients ({exception.Message}): set poolers.socket_directory, "
                        + $"the directory of its Unix socket, which needs neither",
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
            await socket.ConnectAsync(address.ToEndPoint(), cancellationToken);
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
                // Whether the server takes this end's lack of a certificate shows with the first answer.
                throw new TlsException(exception);
            }

            // .NET reports a missing file as "Cannot assign requested address".
            if (address.IsSocket && exception is SocketException { SocketErrorCode: SocketError.AddressNotAvailable })
            {
                throw new IOException(
                    "there is no such socket: PgBouncer is not running, or its unix_socket_dir is not poolers.socket_directory", exception);
            }

            if (exception is SocketException or ArgumentException or FormatException or OverflowException)
            {
                throw new IOException(exception.Message, exception);
            }

            throw;
        }
    }

    /// <summary>Sends one query and reads its answer.</summary>
    public async Task<QueryResult> QueryAsync(string sql, CancellationToken cancellationToken)
    {
        await SendAsync([sql], cancellationToken);
        return await ReceiveAsync(cancellationToken);
    }

    /// <summary>Sends all queries in one write and reads all answers: one round trip.</summary>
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

    /// <summary>Sends queries without reading their answers.</summary>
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

    /// <summary>Reads the answer to the oldest query that has none yet. A query's error is in the result, not thrown.</summary>
    public async Task<QueryResult> ReceiveAsync(CancellationToken cancellationToken)
    {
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
                            throw new IOException($"the server ended the connection: {result.Error.Message}", result.Error);
                        }

                        break;
                    case (byte)'Z':
                        _pending--;
                        return result;
                    default:
                        ReadAside(type, body.Span);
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

    /// <summary>Says goodbye when the connection is idle, and closes it.</summary>
    public ValueTask DisposeAsync()
    {
        try
        {
            if (!IsBroken && _pending == 0)
            {
                // Not worth waiting for: a full send buffer means that nobody reads.
                _socket.SendTimeout = 1;
                _stream?.Write([(byte)'X', 0, 0, 0, 4]);
            }
            else if (_socket.ProtocolType == ProtocolType.Tcp)
            {
                // What is still on its way must not arrive after what another connection says next: a PAUSE after its RESUME.
                _socket.LingerState = new LingerOption(true, 0);
            }
        }
        catch (Exception exception) when (exception is SocketException or IOException or ObjectDisposedException)
        {
            // It is gone already, which is what was wanted.
        }
        finally
        {
            IsBroken = true;
            _stream?.Dispose();
            _socket.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    /// <summary>Asks for TLS, and goes on under it when the server agrees.</summary>
    private async Task SecureAsync(PgBouncerAddress address, CancellationToken cancellationToken)
    {
        var request = new byte[8];
        BinaryPrimitives.WriteInt32BigEndian(request, request.Length);
        BinaryPrimitives.WriteInt32BigEndian(request.AsSpan(4), TlsRequest);
        await FlushAsync(request, cancellationToken);

        // One byte and no more: what follows it belongs to TLS.
        var answer = new byte[1];
        await _stream!.ReadExactlyAsync(answer, cancellationToken);
        if (answer[0] is not ((byte)'S' or (byte)'N'))
        {
            throw new FormatException("whoever answers does not speak PostgreSQL's protocol");
        }

        if (answer[0] == (byte)'S')
        {
            // Without a CA it keeps listeners out, not impostors.
#pragma warning disable CA5359
            var options = address.CaFile.Length > 0
                ? GrpcCertificates.ForClient(new GrpcTlsOptions(address.CaFile, null, null))
                : new SslClientAuthenticationOptions { RemoteCertificateValidationCallback = (_, _, _, _) => true };
#pragma warning restore CA5359
            options.TargetHost = address.Host;
            var secure = new SslStream(_stream, leaveInnerStreamOpen: false);
            _stream = secure;
            await secure.AuthenticateAsClientAsync(options, cancellationToken);
        }
        else if (address.CaFile.Length > 0)
        {
            throw new TlsException(new IOException("it offers no TLS; set client_tls_sslmode there"));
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

        ScramExchange? scram = null;
        var genuine = false;
        while (true)
        {
            var (type, body) = await ReadMessageAsync(cancellationToken);
            switch (type)
            {
                case (byte)'Z' when scram is not null && !genuine:
                    throw new FormatException("the server skipped its own proof of the password");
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
                            if (scram is not null && !genuine)
                            {
                                throw new FormatException("the server skipped its own proof of the password");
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
                            genuine = scram.IsServerGenuine(Encoding.UTF8.GetString(body.Span[4..]));
                            if (!genuine)
                            {
                                throw new FormatException("the server's proof of the password is wrong");
                            }

                            break;
                        default:
                            throw new FormatException($"the server asks for authentication method {method}, which is not supported");
                    }

                    if (reply is not null)
                    {
                        var message = new ArrayBufferWriter<byte>();
                        WireMessages.WriteMessage(message, (byte)'p', reply);
                        await FlushAsync(message.WrittenMemory, cancellationToken);
                    }

                    break;
                default:
                    ReadAside(type, body.Span);
                    break;
            }
        }
    }

    /// <summary>Messages that may come at any time, and those that say nothing we need.</summary>
    private void ReadAside(byte type, ReadOnlySpan<byte> body)
    {
        switch (type)
        {
            case (byte)'S':
                var name = WireMessages.ReadString(body, out var used);
                _parameters[name] = WireMessages.ReadString(body[used..], out _);
                break;
            case (byte)'K' or (byte)'N' or (byte)'A' or (byte)'I':
                break;
            default:
                throw new FormatException($"message type {type} is not one of the simple query protocol");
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

    /// <summary>The body is only good until the next message is read.</summary>
    private async ValueTask<(byte Type, ReadOnlyMemory<byte> Body)> ReadMessageAsync(CancellationToken cancellationToken)
    {
        await FillAsync(5, cancellationToken);
        var type = _buffer[_start];
        var length = BinaryPrimitives.ReadInt32BigEndian(_buffer.AsSpan(_start + 1));
        if (length is < 4 or > MaxMessage)
        {
            throw new FormatException($"a message of {length} bytes: whoever answers does not speak PostgreSQL's protocol");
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
            (_buffer, _start, _end) = (target, 0, _end - _start);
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

    /// <summary>A connection under TLS that did not come to its login.</summary>
    private sealed class TlsException(Exception cause) : Exception(cause.InnerException?.Message ?? cause.Message, cause);
}
