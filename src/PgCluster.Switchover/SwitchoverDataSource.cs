using System.Data.Common;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// A data source that follows a database move: it connects to the active one of two databases. Each open connection holds a shared
/// advisory lock, and the cutover waits for that lock, so no write is lost. During the cutover, opening a connection waits.
/// </summary>
/// <remarks>
/// Do not open a second connection while you hold one. During a cutover the second waits for the cutover, which waits for the first.
/// The move then fails after <see cref="SwitchoverLimits.LockTimeout"/>, and the current database remains active.
/// </remarks>
public sealed class SwitchoverDataSource : DbDataSource
{
    private const int MaxConnectAttempts = 3;

    private readonly SwitchoverDataSourceOptions _options;
    private readonly GateSide _current;
    private readonly GateSide? _next;

    // The pools of the participant's own connections to the current and the next database. They take no advisory lock.
    private readonly NpgsqlDataSource _node;
    private readonly NpgsqlDataSource? _nodeOnNext;
    private readonly ILogger _logger;

    // The side of the most recently opened connection, which the next one tries first.
    private GateSide _active;
    private int _disposed;

    /// <summary>Creates a data source. It does not connect yet.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: the limits conflict. <see cref="Reason.InvalidArgument"/>: the product or version is not
    /// valid.
    /// </exception>
    public SwitchoverDataSource(SwitchoverDataSourceOptions options)
    {
        options.Limits.Validate();
        _options = options;
        _logger = options.LoggerFactory.CreateLogger<SwitchoverDataSource>();
        _current = new GateSide("current", Build(options.Current, ConnectionTag.ApplicationOnCurrent), options.Limits, _logger);
        _node = Build(options.Current, ConnectionTag.NodeOnCurrent);
        if (options.Next is not null)
        {
            _next = new GateSide("next", Build(options.Next, ConnectionTag.ApplicationOnNext), options.Limits, _logger);
            _nodeOnNext = Build(options.Next, ConnectionTag.NodeOnNext);
        }

        _active = _current;
    }

    /// <summary>True if the most recently opened connection was to the next database.</summary>
    public bool IsSwitched => Volatile.Read(ref _active) != _current;

    /// <summary>The current database's connection string, without its password.</summary>
    public override string ConnectionString => _node.ConnectionString;

    /// <summary>Opens a connection to the active database. Waits while a cutover is in progress.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.StepTimeout"/>: no connection within <see cref="SwitchoverLimits.GateTimeout"/>.
    /// <see cref="Reason.StaleDatabase"/>: no configured database is active. <see cref="Reason.InvalidConfiguration"/>: the database was
    /// not prepared with New-PgSwitchover, or is behind a pooler in transaction mode.
    /// </exception>
    /// <exception cref="NpgsqlException">The active database cannot be reached.</exception>
    public new async ValueTask<SwitchoverConnection> OpenConnectionAsync(CancellationToken cancellationToken = default) =>
        (SwitchoverConnection)await base.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Registers the application as a participant, so that a move pauses it before the cutover and resumes it afterwards. Dispose the
    /// participant before this data source.
    /// </summary>
    /// <param name="application">
    /// The application to pause, for example a <see cref="PauseGroup"/> or <see cref="PauseLifecycle"/> of the parts that use the database.
    /// </param>
    /// <param name="cancellationToken">Cancels the registration.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: no next database is configured, a database was not prepared, or a pooler is in
    /// transaction mode.
    /// </exception>
    public async Task<SwitchoverParticipant> StartParticipantAsync(IPausable application, CancellationToken cancellationToken)
    {
        if (_nodeOnNext is null)
        {
            throw new PgClusterException(Reason.InvalidConfiguration, "could not start a participant: no next database is configured");
        }

        // The participant needs LISTEN and session locks, which a pooler in transaction mode does not keep.
        await _current.EnsureSessionsAsync(cancellationToken).ConfigureAwait(false);
        var options = new SwitchoverNodeOptions
        {
            Id = _options.Id,
            CurrentDbId = await DbIdAsync(_node, "current", cancellationToken).ConfigureAwait(false),
            NextDbId = await DbIdAsync(_nodeOnNext, "next", cancellationToken).ConfigureAwait(false),
            Limits = _options.Limits,
        };
        var log = new PostgresMessageLog(_node, _options.Limits);
        var node = new SwitchoverNode(
            options, log, new PostgresSwitchoverControl(_node, _options.Limits), application, null, _options.TimeProvider,
            _options.LoggerFactory.CreateLogger<SwitchoverNode>());
        var participant = new SwitchoverParticipant(node, log);
        try
        {
            await node.StartAsync(cancellationToken).ConfigureAwait(false);
            return participant;
        }
        catch
        {
            await participant.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    internal bool IsNext(GateSide side) => side == _next;

    internal async Task<(NpgsqlConnection Connection, GateSide Side)> TakeAsync(CancellationToken cancellationToken)
    {
        using var timeout = new TimeLimit(_options.Limits.GateTimeout, _options.TimeProvider, cancellationToken);
        try
        {
            var side = Volatile.Read(ref _active);

            // The first attempt can find that a cutover has happened, and the second that it was rolled back just afterwards. The third
            // then succeeds on the first database again.
            for (var attempt = 0; attempt < MaxConnectAttempts; attempt++)
            {
                if (await side.TryTakeAsync(timeout.Token).ConfigureAwait(false) is { } connection)
                {
                    RecordActive(side, connection);
                    return (connection, side);
                }

                var other = side == _current ? _next : _current;
                side = other ?? throw new PgClusterException(Reason.StaleDatabase, StaleDatabase.Message);
            }
        }
        catch (OperationCanceledException exception) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PgClusterException(
                Reason.StepTimeout,
                $"could not open a connection within {_options.Limits.GateTimeout}: a cutover is in progress, "
                    + $"or the database is not responding",
                exception);
        }

        throw new PgClusterException(
            Reason.StaleDatabase,
            $"neither database is active: both have use_next_db set in {SwitchoverObjects.Schema}.state"
            + " -- check that the application is configured with the databases of the latest move");
    }

    /// <inheritdoc />
    protected override DbConnection CreateDbConnection() => new SwitchoverConnection(this);

    /// <inheritdoc />
    protected override async ValueTask DisposeAsyncCore()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        await _current.DisposeAsync().ConfigureAwait(false);
        await _node.DisposeAsync().ConfigureAwait(false);
        if (_next is not null && _nodeOnNext is not null)
        {
            await _next.DisposeAsync().ConfigureAwait(false);
            await _nodeOnNext.DisposeAsync().ConfigureAwait(false);
        }

        await base.DisposeAsyncCore().ConfigureAwait(false);
    }

    /// <inheritdoc />
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            DisposeAsyncCore().AsTask().GetAwaiter().GetResult();
        }

        base.Dispose(disposing);
    }

    private static async Task<Guid> DbIdAsync(NpgsqlDataSource source, string name, CancellationToken cancellationToken)
    {
        var connection = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var connectionGuard = connection.ConfigureAwait(false);
        var row = await SwitchoverObjects.ReadAsync(connection, cancellationToken).ConfigureAwait(false);
        return row?.DbId ?? throw new PgClusterException(
            Reason.InvalidConfiguration,
            $"the {name} database is not prepared for a move: it has no row in {SwitchoverObjects.Schema}.state -- run New-PgSwitchover");
    }

    private NpgsqlDataSource Build(NpgsqlDataSourceBuilder builder, char type)
    {
        builder.ConnectionStringBuilder.ApplicationName =
            new ConnectionTag { Version = _options.Version, Type = type, Id = _options.Id }.Format(_options.Product);

        // An enlisted transaction can outlive its connection, and would commit after the advisory lock was released.
        builder.ConnectionStringBuilder.Enlist = false;
        return builder.Build();
    }

    private void RecordActive(GateSide side, NpgsqlConnection connection)
    {
        var before = Interlocked.Exchange(ref _active, side);
        if (before != side)
        {
            GateLog.Moved(_logger, side.Name, connection.Database);
            before.ClearPool();
        }
    }
}
