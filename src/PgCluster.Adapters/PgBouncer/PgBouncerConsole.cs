using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>
/// The admin console of a PgBouncer (1.18 or later) over one kept connection, opened on first use and again when it broke.
/// A pause has two connections of its own, so that everything else can be asked, and the pause lifted, while it waits;
/// <see cref="PreparePauseAsync"/> opens them in advance, for a pause that clients fail without.
/// <para>
/// A token that ends during any other call than a pause throws <see cref="OperationCanceledException"/>.
/// </para>
/// </summary>
internal sealed partial class PgBouncerConsole : IPoolerConsole
{
    private readonly PgBouncerAddress _address;
    private readonly string _user;
    private readonly Func<string> _password;
    private readonly TimeProvider _time;
    private readonly SemaphoreSlim _gate = new(1, 1);
    private readonly Lock _sync = new();
    private WireConnection? _kept;
    private bool _keptIsAdmin;
    private bool _disposed;

    /// <summary>Makes a console; nothing is connected yet.</summary>
    /// <param name="address">Where the PgBouncer listens: host and port, or directory of its socket and port.</param>
    /// <param name="user">A user of its admin_users.</param>
    /// <param name="password">Returns the user's password for each login; it may be empty. Never in any message.</param>
    /// <param name="timeProvider">Clock of waits and budgets.</param>
    public PgBouncerConsole(PgBouncerAddress address, string user, Func<string> password, TimeProvider timeProvider)
    {
        ArgumentException.ThrowIfNullOrEmpty(user);
        _address = address;
        _user = user;
        _password = password;
        _time = timeProvider;
        _minute = timeProvider.CreateTimer(_ => OnMinute(), null, UntilNextMinute(), Timeout.InfiniteTimeSpan);
    }

    public async Task<string?> ReloadAsync(CancellationToken cancellationToken) => await UseAsync(
        "RELOAD",
        static async (console, token) =>
        {
            var answer = await console.QueryAsync("RELOAD", token);
            if (answer.Error is { SqlState: ConsoleCommands.ReadInPart } part)
            {
                return part.Message;
            }

            answer.ThrowIfError();
            return null;
        },
        cancellationToken);

    public async Task<IReadOnlyList<PoolerDatabase>> ShowDatabasesAsync(CancellationToken cancellationToken) =>
        await AskAsync("SHOW DATABASES", static (result, _) => ConsoleRows.Databases(result), cancellationToken);

    public async Task<PoolerSetup> ShowConfigAsync(CancellationToken cancellationToken) =>
        await AskAsync(
            "SHOW CONFIG", static (result, connection) => new PoolerSetup(connection.Version, ConsoleRows.Settings(result)),
            cancellationToken);

    public async Task<IReadOnlyList<PoolerServer>> ShowServersAsync(CancellationToken cancellationToken) =>
        await AskAsync("SHOW SERVERS", static (result, _) => ConsoleRows.Servers(result), cancellationToken);

    public async Task<IReadOnlyList<PoolerServer>> KillClientsAsync(
        IReadOnlyList<PoolerServer> servers, CancellationToken cancellationToken) => await UseAsync(
            "KILL_CLIENT",
            async (console, token) =>
            {
                if (!PoolerSetup.IsAtLeast(console.Version, 1, 24))
                {
                    return servers;
                }

                var clients = await console.QueryAsync("SHOW CLIENTS", token);
                clients.ThrowIfError();
                var ids = ConsoleRows.ClientIds(clients);
                var found = servers.Where(server => ids.ContainsKey(server.Client)).ToArray();

                // One that has left by itself meanwhile is refused.
                await console.QueryAllAsync([.. found.Select(server => "KILL_CLIENT " + ids[server.Client])], token);
                return [.. servers.Except(found)];
            },
            cancellationToken);

    public async Task KillAsync(IReadOnlyCollection<string> databases, CancellationToken cancellationToken)
    {
        lock (_sync)
        {
            // KILL leaves a database paused.
            _pausedByUs.UnionWith(databases);
        }

        try
        {
            var answers = await UseAsync(
                "KILL",
                (connection, token) => connection.QueryAllAsync(
                    [.. databases.SelectMany(name => new[] { ConsoleCommands.On("KILL", name), ConsoleCommands.On("RESUME", name) })],
                    token),
                cancellationToken);
            if (answers.FirstOrDefault(answer => answer.Error is not null)?.Error is { } error)
            {
                throw Unreachable("KILL", error, "");
            }
        }
        catch
        {
            await TryLiftAsync();
            throw;
        }

        lock (_sync)
        {
            _pausedByUs.ExceptWith(databases);
        }
    }

    /// <summary>Closes the connections. A pause stays: see <see cref="ResumeAsync"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        await _minute.DisposeAsync();
        await _gate.WaitAsync(CancellationToken.None);
        try
        {
            _disposed = true;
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

    private async Task<T> AskAsync<T>(string command, Func<QueryResult, WireConnection, T> read, CancellationToken cancellationToken) =>
        await UseAsync(
            command,
            async (connection, token) =>
            {
                var result = await connection.QueryAsync(command, token);
                result.ThrowIfError();
                return read(result, connection);
            },
            cancellationToken);

    /// <summary>
    /// Runs on the kept connection. Everything asked there may be asked twice, so one that has died since its last use costs one retry.
    /// </summary>
    private async Task<T> UseAsync<T>(
        string command, Func<WireConnection, CancellationToken, Task<T>> use, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            while (true)
            {
                var reused = _kept is { IsBroken: false };
                try
                {
                    ObjectDisposedException.ThrowIf(_disposed, this);
                    if (!reused)
                    {
                        await DropAsync();
                        _kept = await OpenAsync(cancellationToken);
                    }

                    return await use(_kept!, cancellationToken);
                }
                catch (IOException) when (reused)
                {
                    await DropAsync();
                }
                catch (Exception exception) when (exception is IOException or ServerErrorException)
                {
                    throw Unreachable(command, exception, "");
                }
            }
        }
        finally
        {
            if (IsToLetGo)
            {
                await DropAsync();
            }

            _gate.Release();
        }
    }

    private async Task DropAsync()
    {
        _keptIsAdmin = false;
        if (_kept is { } connection)
        {
            _kept = null;
            _wasLetGo |= connection.IsOpen;
            await connection.DisposeAsync();
        }
    }

    private PgClusterException Unreachable(string command, Exception exception, string suffix) =>
        exception is PgClusterException { Reason: Reason.PoolerUnreachable or Reason.InvalidConfiguration } known && suffix.Length == 0
            ? known
            : new PgClusterException(
                Reason.PoolerUnreachable, $"PgBouncer at {_address} did not do {command}: {exception.Message}{suffix}.", exception)
            { Target = _address.ToString() };
}
