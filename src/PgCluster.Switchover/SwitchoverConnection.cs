using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// A connection to the active database. A cutover waits until the connection is closed. Commands, batches and transactions are Npgsql's.
/// Closing the connection also releases the application's session-level advisory locks.
/// </summary>
public sealed class SwitchoverConnection : DbConnection
{
    private readonly SwitchoverDataSource _source;
    private NpgsqlConnection? _inner;
    private GateSide? _side;

    internal SwitchoverConnection(SwitchoverDataSource source) => _source = source;

    /// <summary>The underlying Npgsql connection, for features such as COPY. Do not close or dispose it directly.</summary>
    /// <exception cref="InvalidOperationException">This connection is not open.</exception>
    public NpgsqlConnection Npgsql => _inner ?? throw new InvalidOperationException("the connection is not open");

    /// <summary>True if this is a connection to the next database.</summary>
    public bool IsNext => _side is { } side && _source.IsNext(side);

    /// <inheritdoc />
    [AllowNull]
    public override string ConnectionString
    {
        get => _source.ConnectionString;
        set => throw new NotSupportedException("the connection string is set by the data source");
    }

    /// <inheritdoc />
    public override string Database => _inner?.Database ?? "";

    /// <inheritdoc />
    public override string DataSource => _inner?.DataSource ?? "";

    /// <inheritdoc />
    public override string ServerVersion => Npgsql.ServerVersion;

    /// <inheritdoc />
    public override ConnectionState State => _inner?.State ?? ConnectionState.Closed;

    /// <inheritdoc />
    public override bool CanCreateBatch => true;

    /// <inheritdoc />
    public override async Task OpenAsync(CancellationToken cancellationToken)
    {
        if (_inner is not null)
        {
            throw new InvalidOperationException("the connection is already open");
        }

        (_inner, _side) = await _source.TakeAsync(cancellationToken).ConfigureAwait(false);
        OnStateChange(new StateChangeEventArgs(ConnectionState.Closed, ConnectionState.Open));
    }

    /// <inheritdoc />
    public override void Open() => OpenAsync(CancellationToken.None).GetAwaiter().GetResult();

    /// <inheritdoc />
    public override async Task CloseAsync()
    {
        if (Interlocked.Exchange(ref _inner, null) is { } inner)
        {
            await _side!.ReturnAsync(inner).ConfigureAwait(false);
            OnStateChange(new StateChangeEventArgs(ConnectionState.Open, ConnectionState.Closed));
        }
    }

    /// <inheritdoc />
    public override void Close() => CloseAsync().GetAwaiter().GetResult();

    /// <inheritdoc />
    public override void ChangeDatabase(string databaseName) =>
        throw new NotSupportedException("the database is chosen by the data source");

    /// <inheritdoc />
    public override void EnlistTransaction(System.Transactions.Transaction? transaction) =>
        throw new NotSupportedException("distributed transactions are not supported, because they could commit after a cutover");

    /// <inheritdoc />
    public override async ValueTask DisposeAsync()
    {
        await CloseAsync().ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }

    /// <inheritdoc />
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            Close();
        }

        base.Dispose(disposing);
    }

    /// <inheritdoc />
    protected override DbTransaction BeginDbTransaction(IsolationLevel isolationLevel) => Npgsql.BeginTransaction(isolationLevel);

    /// <inheritdoc />
    protected override async ValueTask<DbTransaction> BeginDbTransactionAsync(
        IsolationLevel isolationLevel, CancellationToken cancellationToken) =>
        await Npgsql.BeginTransactionAsync(isolationLevel, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc />
    protected override DbCommand CreateDbCommand() => Npgsql.CreateCommand();

    /// <inheritdoc />
    protected override DbBatch CreateDbBatch() => Npgsql.CreateBatch();
}
