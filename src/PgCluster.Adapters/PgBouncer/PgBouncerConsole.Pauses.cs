using System.Globalization;
using PgCluster.Engine.Pooling;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <content>
/// Its pauses.
/// <para>
/// A pause is made twice over. PAUSE of each database is what SHOW DATABASES shows, survives a RELOAD, and is not lifted by a RESUME
/// somebody else sends; the global PAUSE after it covers databases that PgBouncer makes on demand or a RELOAD adds, and answers when every
/// server connection is released. The order is not free: under a global pause PgBouncer refuses to pause a database.
/// </para>
/// </content>
internal sealed partial class PgBouncerConsole
{
    private static readonly TimeSpan LiftBudget = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LiftRetry = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(1);

    private readonly SemaphoreSlim _pauseGate = new(1, 1);
    private readonly HashSet<string> _pausedByUs = new(StringComparer.Ordinal);
    private PauseConnections? _ready;
    private IReadOnlyList<string> _served = [];
    private CancellationTokenSource? _pauseInFlight;
    private bool _isPausedByUs;

    public async Task PreparePauseAsync(CancellationToken cancellationToken)
    {
        if (IsToLetGo || !await _pauseGate.WaitAsync(TimeSpan.Zero, cancellationToken))
        {
            return;
        }

        try
        {
            var connections = await ConnectPauseAsync(cancellationToken);
            try
            {
                await connections.TryAsync(cancellationToken);
                _served = Served(await ShowDatabasesAsync(cancellationToken));
            }
            catch
            {
                await connections.DisposeAsync();
                throw;
            }

            _ready = connections;
        }
        catch (Exception exception) when (exception is IOException or ServerErrorException)
        {
            throw Unreachable("SHOW VERSION", exception, "");
        }
        finally
        {
            _pauseGate.Release();
        }
    }

    /// <summary>Returns when a pause can follow at once, and PgBouncer is logging in to no server.</summary>
    public async Task UntilNoLoginAsync(CancellationToken cancellationToken)
    {
        if (_ready is null)
        {
            await PreparePauseAsync(cancellationToken);
        }

        while (await AskAsync("SHOW POOLS", static (pools, _) => LogsIn(pools), cancellationToken))
        {
            await Task.Delay(PollInterval, _time, cancellationToken);
        }

        static bool LogsIn(QueryResult pools) => Enumerable.Range(0, pools.RowCount).Any(row => pools.Number(row, "sv_login") > 0);
    }

    public async Task PauseAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _pauseGate.WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException exception)
        {
            throw PauseTimeout("another pause of it was under way", exception);
        }

        using var source = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var touched = false;
        try
        {
            lock (_sync)
            {
                _pauseInFlight = source;
            }

            // Everything that a pause or its end needs is connected before the first client waits.
            await using var connections = await ConnectPauseAsync(source.Token);
            if (await ConsoleState.IsEndingAsync(connections.Global, source.Token))
            {
                _isEnding = true;
                throw new IOException("it is shutting down, and what is paused then cannot be resumed any more");
            }

            touched = true;
            var marked = _served;
            var shown = await PauseEachAsync(connections.Each, marked, source.Token);
            if (Served(shown).Except(marked, StringComparer.Ordinal).ToArray() is { Length: > 0 } added)
            {
                // Since the connections were made ready.
                await using var each = await OpenAsync(source.Token);
                await PauseEachAsync(each, added, source.Token);
            }

            var wasPausedByUs = _isPausedByUs;
            _isPausedByUs = true;
            var answer = await connections.Global.QueryAsync("PAUSE", source.Token);
            if (answer.Error is { } refusal)
            {
                _isPausedByUs = wasPausedByUs;
                await AcceptIfPausedAsync(refusal, source.Token);
            }

            source.Token.ThrowIfCancellationRequested();
        }
        catch (Exception exception)
        {
            // A pause outlives its connection: whatever went wrong, nobody may be left waiting.
            var lifted = !touched || await TryLiftAsync();
            var suffix = lifted ? "" : "; it could not be resumed again and may still be paused";
            if (source.IsCancellationRequested)
            {
                throw PauseTimeout(
                    (cancellationToken.IsCancellationRequested ? "server connections were still in use" : "it was resumed meanwhile")
                        + suffix,
                    exception);
            }

            throw Unreachable("PAUSE", exception, suffix);
        }
        finally
        {
            lock (_sync)
            {
                _pauseInFlight = null;
            }

            _pauseGate.Release();
        }
    }

    public Task ResumeAsync(CancellationToken cancellationToken) => EndAsync(ofOthers: true, cancellationToken);

    public Task EndPauseAsync(CancellationToken cancellationToken) => EndAsync(ofOthers: false, cancellationToken);

    private async Task EndAsync(bool ofOthers, CancellationToken cancellationToken)
    {
        lock (_sync)
        {
            // Its call would never return: PgBouncer forgets whom it owes the answer. Not Cancel, which would go on with that call under
            // our lock.
            _ = _pauseInFlight?.CancelAsync();
        }

        await LiftAsync(ofOthers, cancellationToken);
    }

    private static List<string> Served(IReadOnlyList<PoolerDatabase> databases) =>
        [.. databases.Where(database => !database.IsConsole).Select(database => database.Name)];

    /// <summary>
    /// The connections of a pause, of somebody who may pause: those made ready before, or new ones, and then what is served is known anew
    /// too.
    /// </summary>
    private async Task<PauseConnections> ConnectPauseAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _ready, null) is { } ready)
        {
            if (ready.AreOpen)
            {
                return ready;
            }

            await ready.DisposeAsync();
        }

        if (SharesPort((await ShowConfigAsync(cancellationToken)).Settings))
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration,
                $"PgBouncer at {_address} may be one of several processes behind that port (so_reuseport), and a pause would reach any of "
                    + $"them: {PoolerProbe.OwnSocket}")
            { Target = _address.ToString() };
        }

        _served = Served(await ShowDatabasesAsync(cancellationToken));
        await ProveAdministratorAsync(cancellationToken);
        var each = await OpenAsync(cancellationToken);
        try
        {
            return new PauseConnections(each, await OpenAsync(cancellationToken));
        }
        catch
        {
            await each.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Marks these databases as paused, without waiting for their server connections: the global PAUSE waits for all of them at once.
    /// The marks are sent in one write, so that all databases begin to queue together. Returns what is shown then.
    /// </summary>
    private async Task<IReadOnlyList<PoolerDatabase>> PauseEachAsync(
        WireConnection each, IReadOnlyList<string> databases, CancellationToken cancellationToken)
    {
        if (databases.Count == 0)
        {
            return await ShowDatabasesAsync(cancellationToken);
        }

        lock (_sync)
        {
            _pausedByUs.UnionWith(databases);
        }

        await each.SendAsync([.. databases.Select(name => ConsoleCommands.On("PAUSE", name))], cancellationToken);
        using var reading = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var answers = ReceiveAllAsync(each, databases.Count, reading.Token);
        try
        {
            // One that has to wait gets no answer of its own when another of the same connection waits too, so what counts is what is
            // shown.
            while (true)
            {
                // Answered and yet not marked: refused, because a global pause is in force (which the caller finds out), or the database is
                // gone.
                var answered = answers.IsCompletedSuccessfully;
                var shown = await ShowDatabasesAsync(cancellationToken);
                if (answered || shown.All(database => database.Paused || !databases.Contains(database.Name)))
                {
                    return shown;
                }

                if (answers.IsFaulted)
                {
                    await answers;
                }

                await Task.WhenAny(answers, Task.Delay(PollInterval, _time, cancellationToken));
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            await reading.CancelAsync();
            await answers.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task ReceiveAllAsync(WireConnection connection, int count, CancellationToken cancellationToken)
    {
        for (var i = 0; i < count; i++)
        {
            var result = await connection.ReceiveAsync(cancellationToken);
            if (result.Error is { SqlState: not ConsoleCommands.Refused } error)
            {
                throw error;
            }
        }
    }

    /// <summary>
    /// An administrator's PAUSE is refused for one cause only, a pause in force. So what is proven is the right to pause; the wait is then
    /// for the server connections, because whoever paused may be waiting still.
    /// </summary>
    private async Task AcceptIfPausedAsync(ServerErrorException refusal, CancellationToken cancellationToken)
    {
        if (refusal.SqlState != ConsoleCommands.Refused)
        {
            throw refusal;
        }

        await ProveAdministratorAsync(cancellationToken);
        while (await AskAsync("SHOW POOLS", static (pools, _) => HasServersInUse(pools), cancellationToken))
        {
            await Task.Delay(PollInterval, _time, cancellationToken);
        }
    }

    private static bool HasServersInUse(QueryResult pools)
    {
        for (var row = 0; row < pools.RowCount; row++)
        {
            if (pools.Text(row, "database") is not PoolerDatabase.ConsoleName
                && pools.Number(row, "sv_active") + pools.Number(row, "sv_tested") > 0)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// SQLSTATE 08P01 also means "admin access needed". Setting a setting to what it is changes nothing and needs the same right.
    /// </summary>
    private async Task ProveAdministratorAsync(CancellationToken cancellationToken) =>
        await UseAsync(
            "SET",
            async (connection, token) =>
            {
                if (!_keptIsAdmin)
                {
                    var config = await connection.QueryAsync("SHOW CONFIG", token);
                    config.ThrowIfError();
                    var value = ConsoleRows.Settings(config).GetValueOrDefault("verbose", "");
                    var answer = await connection.QueryAsync(
                        string.Create(CultureInfo.InvariantCulture, $"SET verbose = '{value}'"), token);
                    answer.ThrowIfError();
                    _keptIsAdmin = true;
                }

                return true;
            },
            cancellationToken);

    private async Task<bool> TryLiftAsync()
    {
        using var budget = new CancellationTokenSource(LiftBudget, _time);
        while (true)
        {
            try
            {
                await LiftAsync(ofOthers: false, budget.Token);
                return true;
            }
            catch (Exception exception) when (exception is PgClusterException or OperationCanceledException)
            {
                if (budget.IsCancellationRequested)
                {
                    return false;
                }
            }

            await Task.Delay(LiftRetry, _time, CancellationToken.None);
        }
    }

    /// <summary>
    /// RESUME and not a cancel request: a cancel lifts the global pause only, and answers nothing. Databases first and the global pause
    /// last, so that all clients go on together.
    /// </summary>
    private async Task LiftAsync(bool ofOthers, CancellationToken cancellationToken)
    {
        if (!ofOthers && !await IsOursAsync(cancellationToken))
        {
            Forget();
            return;
        }

        ServerErrorException? refusal = null;
        while (true)
        {
            var paused = await UseAsync("SHOW DATABASES", FindPausedAsync, cancellationToken);
            var answers = await UseAsync(
                "RESUME",
                (connection, token) =>
                    connection.QueryAllAsync([.. paused.Select(name => ConsoleCommands.On("RESUME", name)), "RESUME"], token),
                cancellationToken);
            refusal = answers[^1].Error;
            var left = await AskAsync("SHOW DATABASES", static (result, _) => ConsoleRows.Databases(result), cancellationToken);
            if (!left.Any(database => database.Paused))
            {
                break;
            }

            // Refused for want of rights; or somebody pauses while we resume, and the last word is not spoken.
            if (answers.FirstOrDefault(answer => answer.Error is not null)?.Error is { } error)
            {
                await ProveAsync(error);
            }

            await Task.Delay(PollInterval, _time, cancellationToken);
        }

        if (refusal is not null)
        {
            await ProveAsync(refusal);
            if (await UseAsync("SHOW STATE", ConsoleState.IsPausedAsync, cancellationToken))
            {
                throw Unreachable("RESUME", refusal, "");
            }
        }

        Forget();

        void Forget()
        {
            lock (_sync)
            {
                _pausedByUs.Clear();
                _isPausedByUs = false;
            }
        }

        async Task ProveAsync(ServerErrorException error)
        {
            if (error.SqlState != ConsoleCommands.Refused)
            {
                throw Unreachable("RESUME", error, "");
            }

            await ProveAdministratorAsync(cancellationToken);
        }
    }

    /// <summary>
    /// Whether what is paused may be our doing, or a predecessor's: both pause each database too. A pause of everything alone is somebody
    /// else's.
    /// </summary>
    private async Task<bool> IsOursAsync(CancellationToken cancellationToken)
    {
        if (_isPausedByUs)
        {
            return true;
        }

        var served = (await ShowDatabasesAsync(cancellationToken)).Where(database => !database.IsConsole).ToArray();
        return served.Length == 0 || served.Any(database => database.Paused);
    }

    /// <summary>
    /// What may be under a pause of its own. A database made on demand vanishes from SHOW DATABASES when it is idle, its pause with it, and
    /// comes back paused with its next client: so those with a pool and those we paused ourselves are resumed too, shown or not.
    /// </summary>
    private async Task<HashSet<string>> FindPausedAsync(WireConnection connection, CancellationToken cancellationToken)
    {
        var results = await connection.QueryAllAsync(["SHOW DATABASES", "SHOW POOLS"], cancellationToken);
        results[0].ThrowIfError();
        results[1].ThrowIfError();
        var shown = ConsoleRows.Databases(results[0]);
        HashSet<string> paused = new(StringComparer.Ordinal);
        for (var row = 0; row < results[1].RowCount; row++)
        {
            paused.Add(results[1].Text(row, "database") ?? "");
        }

        lock (_sync)
        {
            paused.UnionWith(_pausedByUs);
        }

        paused.ExceptWith(shown.Where(database => !database.Paused).Select(database => database.Name));
        paused.UnionWith(shown.Where(database => database.Paused).Select(database => database.Name));
        paused.Remove(PoolerDatabase.ConsoleName);
        return paused;
    }

    private PgClusterException PauseTimeout(string cause, Exception inner) =>
        new(Reason.PauseTimeout, $"PgBouncer at {_address} did not reach the paused state in time: {cause}.", inner)
        {
            Target = _address.ToString()
        };

    /// <summary>One connection to mark databases on, and one to wait on.</summary>
    private sealed record PauseConnections(WireConnection Each, WireConnection Global) : IAsyncDisposable
    {
        public bool AreOpen => Each.IsOpen && Global.IsOpen;

        /// <summary>Asks something on both.</summary>
        public async Task TryAsync(CancellationToken cancellationToken)
        {
            foreach (var connection in new[] { Each, Global })
            {
                (await connection.QueryAsync("SHOW VERSION", cancellationToken)).ThrowIfError();
            }
        }

        public async ValueTask DisposeAsync()
        {
            await Each.DisposeAsync();
            await Global.DisposeAsync();
        }
    }
}
