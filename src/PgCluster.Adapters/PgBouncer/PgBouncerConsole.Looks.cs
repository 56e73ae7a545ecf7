using System.Net.Sockets;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <content>What a PgBouncer is doing, and whether it is about to end.</content>
internal sealed partial class PgBouncerConsole
{
    // In the first seconds of every minute.
    private static readonly TimeSpan LetGo = TimeSpan.FromSeconds(2);

    private readonly ITimer _minute;
    private string _version = "";
    private bool _wasLetGo;
    private bool _isEnding;

    public async Task<PoolerSight> LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            await using var console = await OpenAsync(cancellationToken);
            var sight = await ReadSightAsync(console, cancellationToken);

            // Over TCP it would not have taken the connection.
            if (_address.IsSocket && await _pauseGate.WaitAsync(TimeSpan.Zero, cancellationToken))
            {
                try
                {
                    _isEnding = await ConsoleState.IsEndingAsync(console, cancellationToken);
                }
                finally
                {
                    _pauseGate.Release();
                }
            }

            return sight with { IsEnding = _isEnding };
        }
        catch (Exception exception) when (exception is IOException or ServerErrorException)
        {
            return _isEnding ? PoolerSight.Ending : throw Unreachable("SHOW CONFIG", exception, "");
        }
        finally
        {
            if (_isEnding)
            {
                await LetGoAsync();
            }
        }
    }

    private async Task<PoolerSight> ReadSightAsync(WireConnection console, CancellationToken cancellationToken)
    {
        string[] questions = ["SHOW CONFIG", "SHOW DATABASES", "SHOW POOLS", "SHOW SERVERS"];
        var answers = await console.QueryAllAsync(questions, cancellationToken);
        foreach (var answer in answers)
        {
            answer.ThrowIfError();
        }

        var setup = new PoolerSetup(console.Version, ConsoleRows.Settings(answers[0]));
        var counts = ConsoleRows.Counts(answers[2], setup);
        return new PoolerSight(ConsoleRows.Databases(answers[1]), counts)
        {
            // Before 1.19 the question is one that its log takes for a mistake: not without a sign.
            IsPaused = (ConsoleState.IsTold(console)
                || (counts.ClientsWaiting > 0 && ConsoleRows.MayHideGlobalPause(answers[1], answers[2])))
                && await ConsoleState.IsPausedAsync(console, cancellationToken),
            SharesPort = SharesPort(setup.Settings),
            MostServers = ConsoleRows.MostServers(answers[1], answers[2]),
            Replicating = ConsoleRows.Replicating(answers[3]),
        };
    }

    /// <summary>Whether this console may be another process's the next time.</summary>
    private bool SharesPort(IReadOnlyDictionary<string, string> settings) =>
        !_address.IsSocket && settings.GetValueOrDefault("so_reuseport") is not (null or "0");

    private async Task<WireConnection> OpenAsync(CancellationToken cancellationToken)
    {
        try
        {
            var console = await WireConnection.OpenAsync(_address, _user, _password(), PoolerDatabase.ConsoleName, cancellationToken);
            (_isEnding, _wasLetGo, _version) = (_isEnding && _address.IsSocket, false, console.Version);
            return console;
        }
        catch (IOException exception)
        {
            // It listens no more, and what was connected before still is, or was until we let go of it. Before 1.25 it takes its socket's
            // file away too.
            var error = (exception.InnerException as SocketException)?.SocketErrorCode;
            _isEnding = (error == SocketError.ConnectionRefused
                || (error == SocketError.AddressNotAvailable && _address.IsSocket && ConsoleState.WaitsForClients(_version)))
                && (_isEnding || _wasLetGo || _kept is { IsOpen: true } || _ready is { AreOpen: true });
            throw;
        }
        catch (ServerErrorException exception) when (exception.Message.Contains(ConsoleState.Ending, StringComparison.Ordinal))
        {
            _isEnding = true;
            throw;
        }
    }

    /// <summary>
    /// A PgBouncer that shuts down waits for its last client, and takes a console for one. So everybody who keeps a connection to a console
    /// lets go of it at the same time, once a minute.
    /// </summary>
    private void OnMinute()
    {
        _minute.Change(UntilNextMinute(), Timeout.InfiniteTimeSpan);
        if (IsToLetGo)
        {
            _ = LetGoAsync();
        }
    }

    private bool IsToLetGo => ConsoleState.WaitsForClients(_version) && TimeSpan.FromMinutes(1) - UntilNextMinute() < LetGo;

    private TimeSpan UntilNextMinute() => TimeSpan.FromMinutes(1) - TimeSpan.FromTicks(_time.GetUtcNow().Ticks % TimeSpan.TicksPerMinute);

    /// <summary>Closes the connections that nobody uses, unless they are needed to end a pause.</summary>
    private async Task LetGoAsync()
    {
        lock (_sync)
        {
            if (_pausedByUs.Count > 0 || _pauseInFlight is not null)
            {
                return;
            }
        }

        if (!await _gate.WaitAsync(TimeSpan.Zero, CancellationToken.None))
        {
            return;
        }

        try
        {
            await DropAsync();
            if (Interlocked.Exchange(ref _ready, null) is { } ready)
            {
                await ready.DisposeAsync();
            }
        }
        finally
        {
            _gate.Release();
        }
    }
}
