using System.Net.Sockets;
using System.Security.Cryptography;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Clients;

namespace PgCluster.Adapters.Clients;

/// <summary>
/// Tests a server or pooler as an application would. It logs in as <see cref="ProbeRole"/> over TCP, with TLS where that is offered, and
/// runs a query or a commit.
/// </summary>
/// <param name="passwordFile">postgres.password_file. It is read at each login, so that a new password takes effect.</param>
internal sealed class ProbeClient(string passwordFile, TimeProvider time) : IProbeClient, IAsyncDisposable
{
    private const string QuerySql = "SELECT pg_catalog.current_setting('transaction_read_only') AS read_only";

    // A transaction waits for its standbys only if it has written WAL. A logical message does that without an object or a privilege.
    private const string CommitSql = QuerySql + $", pg_catalog.pg_logical_emit_message(true, '{ProbeRole.Name}', '')";

    // A backend that waits for a standby ignores the loss of its client, so each abandoned commit would occupy a connection slot. A commit
    // therefore continues for this long after its probe has timed out. The next probe of that route waits for it (_commits).
    private static readonly TimeSpan LongestCommit = TimeSpan.FromMinutes(5);

    private readonly CancellationTokenSource _disposed = new();
    private readonly Dictionary<ProbeRoute, Task<ProbeResult>> _commits = [];

    public bool HasPassword => ReadPassword() is not null;

    public Task<ProbeResult> QueryAsync(ProbeRoute route, CancellationToken cancellationToken) =>
        RunAsync(route, commits: false, cancellationToken);

    public Task<ProbeResult> CommitAsync(ProbeRoute route, CancellationToken cancellationToken) =>
        RunAsync(route, commits: true, cancellationToken);

    public async Task<string?> ConnectAsync(ProbeRoute route, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(ProbeTiming.Timeout, time, cancellationToken);
        try
        {
            using var socket = await KnownHost.Of(route.Host).ConnectAsync(route.Port, limit.Token);
            return null;
        }
        catch (Exception e) when (e is SocketException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return e is SocketException ? e.Message : Late("the connection was not accepted");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _disposed.CancelAsync();
        await Task.WhenAll(_commits.Values);
        _disposed.Dispose();
    }

    private static string Late(string what) => $"{what} within {DurationText.Format(ProbeTiming.Timeout)}";

    /// <param name="ofServer">The outcome if the server has sent the error, unless that reports the pooler's limit of clients.</param>
    private static ProbeResult Describe(Exception error, ProbeOutcome ofServer)
    {
        if ((error as ServerErrorException ?? error.InnerException as ServerErrorException) is not { } refusal)
        {
            return new(ProbeOutcome.Failed, error.Message);
        }

        var isFull = refusal.Message.Contains(PoolerErrors.ClientLimit, StringComparison.Ordinal);
        return new(isFull ? ProbeOutcome.Full : ofServer, refusal.Message) { SqlState = refusal.SqlState };
    }

    /// <summary>Closes the connection. It never throws, because its caller may have stopped waiting.</summary>
    private async Task<ProbeResult> ExecuteAsync(WireConnection connection, bool commits, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(LongestCommit, time, cancellationToken);
        try
        {
            var result = await connection.QueryAsync(commits ? CommitSql : QuerySql, limit.Token);
            result.ThrowIfError();
            if (result.RowCount != 1 || result.Text(0, "read_only") != "off")
            {
                return new(ProbeOutcome.Failed, "the server accepts only read-only transactions");
            }

            return new(commits ? ProbeOutcome.Committed : ProbeOutcome.Queried);
        }
        catch (OperationCanceledException)
        {
            return new(ProbeOutcome.Failed, Late("the query did not return"));
        }
        catch (Exception e) when (e is IOException or ServerErrorException)
        {
            return Describe(e, ProbeOutcome.Failed);
        }
        finally
        {
            await connection.DisposeAsync();
        }
    }

    private async Task<ProbeResult> RunAsync(ProbeRoute route, bool commits, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(ProbeTiming.Timeout, time, cancellationToken);

        // These two record how far the probe has come. The catch blocks derive the outcome and the text of a timeout from them.
        var isConnected = false;
        var waitsFor = "the connection was not accepted";
        try
        {
            if (commits && FindUnfinishedCommit(route) is { } earlier)
            {
                isConnected = true;
                waitsFor = "the commit did not finish";
                await earlier.WaitAsync(limit.Token);
            }

            var address = new PgBouncerAddress(route.Host, route.Port)
            {
                CaFile = route.CaFile,
                CertifiedName = route.CertifiedName,
                OnConnected = () =>
                {
                    isConnected = true;
                    waitsFor = "the login did not finish";
                },
            };
            var connection = await WireConnection.OpenAsync(address, ProbeRole.Name, ReadPassword() ?? "", route.Database, limit.Token);
            if (!commits)
            {
                // ExecuteAsync reports any cancellation as a timeout, so the caller's own cancellation is thrown here.
                var result = await ExecuteAsync(connection, commits, limit.Token);
                cancellationToken.ThrowIfCancellationRequested();
                return result;
            }

            waitsFor = "the commit did not finish";

            // The commit does not get the probe's token, so it continues after a timeout (see LongestCommit). Only the wait ends.
            var commit = Remember(route, ExecuteAsync(connection, commits, _disposed.Token));
            return await commit.WaitAsync(limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new(isConnected ? ProbeOutcome.Failed : ProbeOutcome.Unreachable, Late(waitsFor));
        }
        catch (CryptographicException e)
        {
            return new(ProbeOutcome.Unavailable, $"this machine cannot compute the login: {e.Message}")
            {
                Remedy = "check that its cryptographic library allows SCRAM-SHA-256",
            };
        }
        catch (Exception e) when (e is IOException or ServerErrorException or PgClusterException)
        {
            return isConnected ? Describe(e, ProbeOutcome.Refused) : new(ProbeOutcome.Unreachable, e.Message);
        }
    }

    private Task<ProbeResult>? FindUnfinishedCommit(ProbeRoute route)
    {
        lock (_commits)
        {
            return _commits.GetValueOrDefault(route) is { IsCompleted: false } commit ? commit : null;
        }
    }

    private Task<ProbeResult> Remember(ProbeRoute route, Task<ProbeResult> commit)
    {
        lock (_commits)
        {
            return _commits[route] = commit;
        }
    }

    /// <summary>Only a line that names the role counts. The password of a line for all roles is the agent's.</summary>
    private string? ReadPassword()
    {
        try
        {
            var lines = passwordFile.Length > 0 ? ConfiguredFile.ReadAllLines(passwordFile) : [];
            return PasswordFile.Logins(lines).FirstOrDefault(login => login.User == ProbeRole.Name).Password;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
