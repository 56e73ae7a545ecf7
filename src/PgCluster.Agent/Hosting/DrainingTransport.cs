using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using PgCluster.Handoff;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// Kestrel's own sockets, which accept from <see cref="Open"/> on, and can stop accepting while the connections they have live on. Kestrel
/// does both in one, and closes what it has accepted and not read from: a client of HTTP/1.1 that came in that moment would lose its
/// request.
/// </summary>
internal sealed class DrainingTransport : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private readonly SocketTransportFactory _sockets = new(
        Options.Create(new SocketTransportOptions { Backlog = DescriptorStore.DefaultBacklog }), NullLoggerFactory.Instance);
    private readonly Lock _sync = new();
    private readonly List<Listener> _listeners = [];
    private readonly Dictionary<string, (TaskCompletionSource Asked, long Since)> _silent = new(StringComparer.Ordinal);
    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Told of each connection: 1 when it has come, -1 when it has ended.</summary>
    public Action<int> Counted { get; init; } = _ => { };

    /// <summary>Told of each connection that is closed because there is no room for it.</summary>
    public Action<IPAddress> Refused { get; init; } = _ => { };

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public bool CanBind(EndPoint endpoint) => _sockets.CanBind(endpoint);

    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        var listener = new Listener(this, await _sockets.BindAsync(endpoint, cancellationToken));
        _listeners.Add(listener);
        return listener;
    }

    /// <summary>
    /// Accepts from now on. Until then whoever connects waits in the listener's queue, which other processes may accept from.
    /// </summary>
    public void Open() => _opened.TrySetResult();

    /// <summary>A request has come over a connection.</summary>
    public void HasAsked(string connectionId)
    {
        lock (_sync)
        {
            if (_silent.Remove(connectionId, out var silent))
            {
                silent.Asked.SetResult();
            }
        }
    }

    /// <summary>Stops accepting; when it returns, whoever comes waits in the listener's queue.</summary>
    public async Task StopAcceptingAsync()
    {
        foreach (var listener in _listeners)
        {
            await listener.UnbindAsync(CancellationToken.None);
            await listener.Ended;
        }
    }

    /// <summary>
    /// Waits until every connection that was accepted of late has brought a request or has ended; at the deadline it stops waiting.
    /// </summary>
    /// <param name="recent">One that has brought nothing for longer than this is a client's spare one.</param>
    public async Task AllHaveAskedAsync(TimeSpan recent, CancellationToken deadline)
    {
        Task[] silent;
        lock (_sync)
        {
            silent = [.. _silent.Values.Where(one => Time.GetElapsedTime(one.Since) < recent).Select(one => one.Asked.Task)];
        }

        await Task.WhenAll(silent).WaitAsync(deadline).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void Add(ConnectionContext connection)
    {
        lock (_sync)
        {
            _silent.Add(
                connection.ConnectionId,
                (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), Time.GetTimestamp()));
        }

        Counted(1);
        connection.ConnectionClosed.Register(() =>
        {
            Counted(-1);
            HasAsked(connection.ConnectionId);
        });
    }

    private sealed class Listener(DrainingTransport transport, IConnectionListener sockets) : IConnectionListener
    {
        private readonly ConnectionLimit _limit = new();
        private readonly TaskCompletionSource _unbound = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public EndPoint EndPoint => sockets.EndPoint;

        /// <summary>Done when nothing is accepted any more.</summary>
        public Task Ended => _ended.Task;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            await Task.WhenAny(transport._opened.Task, _unbound.Task).WaitAsync(cancellationToken);
            while (!_unbound.Task.IsCompleted && await sockets.AcceptAsync(cancellationToken) is { } connection)
            {
                var address = (connection.RemoteEndPoint as IPEndPoint)?.Address ?? IPAddress.None;
                if (_limit.TryEnter(address))
                {
                    connection.ConnectionClosed.Register(() => _limit.Leave(address));
                    transport.Add(connection);
                    return connection;
                }

                // Closed before the next one is taken. Kestrel's own limit would write a line of the log for each.
                transport.Refused(address);
                await connection.DisposeAsync();
            }

            _ended.TrySetResult();
            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            _unbound.TrySetResult();
            return sockets.UnbindAsync(cancellationToken);
        }

        public ValueTask DisposeAsync() => sockets.DisposeAsync();
    }
}
