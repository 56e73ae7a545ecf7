using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>When a connection breaks, relative to the statement on it.</summary>
public enum CutMoment
{
    /// <summary>The server never receives the statement.</summary>
    Before,

    /// <summary>The server executes the statement, and the answer is lost.</summary>
    After,

    /// <summary>The client loses the connection first, and the server receives the statement later.</summary>
    InFlight,
}

/// <summary>A relay in front of PostgreSQL that breaks the connection of one chosen statement. Clients must not use TLS.</summary>
internal sealed class StatementCutter : IAsyncDisposable
{
    // Long enough for a client to reconnect and read, as a wrong one would before the statement has arrived.
    private static readonly TimeSpan Flight = TimeSpan.FromMilliseconds(400);

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _sessions = [];
    private readonly Func<string, CutMoment?> _decide;
    private readonly Task _accepting;

    /// <param name="port">The server's.</param>
    /// <param name="decide">Gets the SQL of each round trip; returns null to pass it on.</param>
    public StatementCutter(int port, Func<string, CutMoment?> decide)
    {
        _decide = decide;
        _listener.Start();
        _accepting = AcceptAsync(port);
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>Ends when a statement that is in flight has been delivered.</summary>
    public Task Delivered { get; private set; } = Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(_sessions).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task AcceptAsync(int port)
    {
        while (true)
        {
            _sessions.Add(RelayAsync(await _listener.AcceptTcpClientAsync(_stop.Token), port));
        }
    }

    private async Task RelayAsync(TcpClient accepted, int port)
    {
        using var client = accepted;
        using var server = new TcpClient { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(IPAddress.Loopback, port, _stop.Token);
        var (near, far) = (client.GetStream(), server.GetStream());
        var muted = false;
        var answers = Task.Run(async () =>
        {
            var buffer = new byte[1 << 16];
            while (await far.ReadAsync(buffer, _stop.Token) is > 0 and var count && !Volatile.Read(ref muted))
            {
                await near.WriteAsync(buffer.AsMemory(0, count), _stop.Token);
            }
        });
        await Task.WhenAny(answers, RequestsAsync());

        async Task RequestsAsync()
        {
            await far.WriteAsync(await ReadAsync(near, typed: false), _stop.Token);
            while (true)
            {
                var (bytes, sql) = await ReadRoundTripAsync(near);
                var moment = sql.Length > 0 ? _decide(sql) : null;
                Volatile.Write(ref muted, moment is not null);
                if (moment == CutMoment.Before)
                {
                    return;
                }

                if (moment == CutMoment.InFlight)
                {
                    Delivered = answers;
                    client.Close();
                    await Task.Delay(Flight, _stop.Token);
                }

                await far.WriteAsync(bytes, _stop.Token);
                await (moment is null ? Task.CompletedTask : answers);
            }
        }
    }

    /// <summary>The messages up to the one after which the client waits, and the SQL in them.</summary>
    private async Task<(byte[] Bytes, string Sql)> ReadRoundTripAsync(Stream client)
    {
        var (bytes, sql) = (new List<byte>(), new List<string>());
        while (true)
        {
            var message = await ReadAsync(client, typed: true);
            bytes.AddRange(message);
            if (message[0] is (byte)'P' or (byte)'Q')
            {
                sql.Add(Encoding.UTF8.GetString(message.AsSpan(5)).Split('\0')[message[0] == 'P' ? 1 : 0]);
            }

            if (!"PBDE"u8.Contains(message[0]))
            {
                return ([.. bytes], string.Join("; ", sql));
            }
        }
    }

    private async Task<byte[]> ReadAsync(Stream client, bool typed)
    {
        var header = new byte[typed ? 5 : 4];
        await client.ReadExactlyAsync(header, _stop.Token);
        var body = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(^4)) - 4];
        await client.ReadExactlyAsync(body, _stop.Token);
        return [.. header, .. body];
    }
}
