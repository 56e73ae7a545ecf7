using System.Collections.Concurrent;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>Adds and removes the address on this host, and ends the connections that a move has left behind.</summary>
internal sealed partial class LocalAddress(IAgentBasics node, ILocalSite site, IAddressHost host)
{
    // How often the node advertises the address on the network and resets the former holder's clients, because either packet can be
    // lost. A reset makes a client reconnect at once, instead of waiting for a timeout on a connection to the old host.
    private const int Resets = 3;

    // Long enough that the address does not circle between nodes that have the same fault.
    private static readonly TimeSpan FaultMemory = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<string, string[]> _clientsOfOthers = new(StringComparer.Ordinal);

    // The latest event for the callback: true for an acquisition, and false for a release.
    private readonly Channel<bool> _events = Channel.CreateBounded<bool>(new BoundedChannelOptions(1)
    {
        FullMode = BoundedChannelFullMode.DropOldest,
    });

    private volatile Failure? _kernelFailure;
    private volatile Failure? _callbackFailure;
    private volatile Presence _presence;

    // How many of the next renewals also reset the former holder's clients. It equals Resets while the first one is outstanding,
    // which makes a renewal due at once. The keeper's loop counts it down. Other threads only set it back to Resets.
    private int _resetsLeft;

    // When the address was last added or renewed, or was given up to another holder.
    private long _changedAt;

    private enum Presence
    {
        /// <summary>A previous agent process may have left the address.</summary>
        Unknown = 0,

        Held,

        /// <summary>The connections are kept, because the address may return.</summary>
        Withdrawn,

        Absent,
    }

    public bool IsHeld => _presence == Presence.Held;

    /// <summary>
    /// The clients of this host, which it sends to the other nodes so that the next holder can reset them. The list outlasts a release for
    /// a moment, because that holder needs it only then. Otherwise null.
    /// </summary>
    public string[]? Clients { get => node.Time.GetElapsedTime(_changedAt) < AddressTiming.Lifetime / 2 ? field : null; private set; }

    public string? Fault => new[] { _kernelFailure, _callbackFailure }
        .FirstOrDefault(failure => failure is not null && node.Time.GetElapsedTime(failure.At) < FaultMemory)?.Message;

    private string Ip => site.OwnSite.VirtualAddress.Ip;

    /// <summary>Remembers another holder's clients, to reset them when this node has the address.</summary>
    public void NoteClients(string holder, string[] clients)
    {
        if (!clients.SequenceEqual(_clientsOfOthers.GetValueOrDefault(holder, [])))
        {
            _clientsOfOthers[holder] = clients;
            Volatile.Write(ref _resetsLeft, Resets);
        }
    }

    /// <summary>
    /// Adds the address, or renews it when that is due. The kernel removes an address that is not renewed. "Holder" is the node that has
    /// the address.
    /// </summary>
    /// <param name="hasMajority">
    /// True while this node is in contact with a majority of the nodes. Without that, another node may have the address, and this one
    /// renews it less often.
    /// </param>
    /// <param name="validFor">How long no other node can have been appointed.</param>
    public Task HoldAsync(string why, bool hasMajority, TimeSpan validFor, CancellationToken cancellationToken) => TryAsync(async () =>
    {
        var interval = hasMajority || _resetsLeft > 0 ? AddressTiming.RenewalInterval : AddressTiming.MinorityRenewalInterval;
        var isFirstResetDue = _resetsLeft == Resets;
        if (!IsHeld || isFirstResetDue || node.Time.GetElapsedTime(_changedAt) >= interval)
        {
            if (_presence == Presence.Unknown && host.IsAssigned())
            {
                why = "the previous agent process had it";
            }

            // A stalled host could execute the renewal after another node has taken the address, and would draw the clients back. The
            // request therefore expires after validFor. A new address, or one that is about to expire, gets no such limit, because a
            // dropped request would then leave the clients without any address. HoldAsync returns false for a dropped request.
            var mayBeDropped = IsHeld
                && node.Time.GetElapsedTime(_changedAt) < AddressTiming.Lifetime - AddressTiming.RenewalInterval;
            if (!await host.HoldAsync(mayBeDropped ? validFor : null, cancellationToken))
            {
                return;
            }

            _changedAt = node.Time.GetTimestamp();
            _kernelFailure = null;
            if (!IsHeld)
            {
                _presence = Presence.Held;
                _resetsLeft = Resets;
                LogAcquired(node.Logger, node.Self.Name, Ip, why);
                QueueCallback(holds: true);
            }

            if (_resetsLeft > 0)
            {
                Interlocked.Decrement(ref _resetsLeft);
                await host.ResetAsync([.. _clientsOfOthers.Values.SelectMany(clients => clients).Distinct()], cancellationToken);
            }
        }

        Clients = host.ListClients();
    });

    /// <param name="isReplaced">True if another node is the holder.</param>
    public Task ReleaseAsync(string why, bool isReplaced, CancellationToken cancellationToken) => TryAsync(async () =>
    {
        if (_presence is Presence.Unknown or Presence.Held)
        {
            var hadAddress = await host.ReleaseAsync(cancellationToken) || IsHeld;
            _presence = Presence.Withdrawn;
            if (hadAddress)
            {
                LogReleased(node.Logger, node.Self.Name, Ip, why);
                QueueCallback(holds: false);
            }
        }

        if (isReplaced && _presence == Presence.Withdrawn)
        {
            Clients = host.ListClients() is [_, ..] last ? last : null;
            _changedAt = node.Time.GetTimestamp();
            _presence = Presence.Absent;
            await host.CloseClientsAsync(cancellationToken);
        }
    });

    /// <summary>Resets the clients, and gives the address up. It awaits the callback, because the agent is stopping.</summary>
    public async Task RetireAsync(string why, CancellationToken cancellationToken)
    {
        if (!IsHeld)
        {
            return;
        }

        await TryAsync(async () =>
        {
            await host.RetireAsync(cancellationToken);
            LogReleased(node.Logger, node.Self.Name, Ip, why);
        });
        _presence = Presence.Absent;
        if (node.Config.VirtualAddress.Callback.Count > 0)
        {
            await TryCallbackAsync(holds: false, cancellationToken);
        }
    }

    /// <summary>Runs one callback at a time, for the latest event. A failed acquisition is repeated.</summary>
    public async Task RunCallbacksAsync(CancellationToken cancellationToken)
    {
        if (node.Config.VirtualAddress.Callback.Count == 0)
        {
            return;
        }

        await foreach (var holds in _events.Reader.ReadAllAsync(cancellationToken))
        {
            if (holds)
            {
                await AcquireUntilNextEventAsync(cancellationToken);
            }
            else
            {
                await TryCallbackAsync(holds, cancellationToken);
            }
        }
    }

    /// <summary>
    /// Runs the callback for an acquisition until it succeeds, and cancels it at the next event. If it finished after the release, it would
    /// take the address from the next holder.
    /// </summary>
    private async Task AcquireUntilNextEventAsync(CancellationToken cancellationToken)
    {
        using var held = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var acquisition = node.Time.WaitWhileAsync(
            async () => IsHeld && !await TryCallbackAsync(holds: true, held.Token), AddressTiming.RenewalInterval, held.Token);
        await _events.Reader.WaitToReadAsync(cancellationToken);
        await held.CancelAsync();
        await acquisition.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<bool> TryCallbackAsync(bool holds, CancellationToken cancellationToken)
    {
        try
        {
            await host.RunCallbackAsync(holds, cancellationToken);

            if (holds)
            {
                _callbackFailure = null;
            }

            // Repeat the resets, because the network delivers the clients' packets to a new holder only after its callback.
            _resetsLeft = Resets;
            return true;
        }
        catch (PgClusterException e)
        {
            _callbackFailure = Fail(_callbackFailure, $"virtual_address.callback failed: {ErrorText.InOneLine(e.Message)}");
            return false;
        }
    }

    private void QueueCallback(bool holds)
    {
        _events.Writer.TryWrite(holds);
        node.Wake();
    }

    private async Task TryAsync(Func<Task> change)
    {
        try
        {
            await change();
        }
        catch (PgClusterException e)
        {
            _kernelFailure = Fail(_kernelFailure, e.Message);

            // The renewals have failed for so long that the kernel may have removed the address.
            if (IsHeld && node.Time.GetElapsedTime(_changedAt) > AddressTiming.Lifetime)
            {
                _presence = Presence.Unknown;
            }
        }
    }

    private Failure Fail(Failure? previous, string message)
    {
        if (previous?.Message != message)
        {
            LogFailed(node.Logger, Ip, message);
        }

        return new(message, node.Time.GetTimestamp());
    }

    [LoggerMessage(2601, LogLevel.Information, "{Node} acquired the virtual address {Address}: {Why}")]
    private static partial void LogAcquired(ILogger logger, string node, string address, string why);

    [LoggerMessage(2602, LogLevel.Information, "{Node} released the virtual address {Address}: {Why}")]
    private static partial void LogReleased(ILogger logger, string node, string address, string why);

    [LoggerMessage(2603, LogLevel.Error, "Could not manage the virtual address {Address}: {Error}")]
    private static partial void LogFailed(ILogger logger, string address, string error);

    private sealed record Failure(string Message, long At);
}
