using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Npgsql;

namespace PgCluster.Tests.Integration.Applications;

/// <summary>
/// Four writers that commit through a real driver, set up as docs/how-to/applications.md says. For each transaction they report
/// "ok WRITER NUMBER SERVER" or "error SQLSTATE MESSAGE".
/// </summary>
internal sealed class DriverWriters : IAsyncDisposable
{
    public const string CreateTable = "CREATE TABLE driver_writes (driver text, writer int, number int)";

    private const int Count = 4;
    private const string Python = "/usr/bin/python3";

    private static readonly string[] Jars =
        [.. ((string[])["postgresql", "HikariCP", "slf4j-api", "slf4j-nop"]).Select(n => $"/usr/share/java/{n}.jar")];

    private readonly ConcurrentQueue<(string Key, string Writer, string Server, long At)> _commits = new();
    private readonly ConcurrentQueue<string> _errors = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly TimeSpan _pause;
    private readonly Task _running;

    /// <param name="firstStatement">A query that each writer runs in its first transaction.</param>
    /// <param name="pauseMs">The pause after a commit. After an error, it is 50 ms.</param>
    public DriverWriters(
        ClientDriver driver, string connectionString, string? password, string firstStatement = "SELECT 1", int pauseMs = 50)
    {
        (Driver, _pause) = (driver, TimeSpan.FromMilliseconds(pauseMs));
        string[] arguments =
        [
            connectionString, Count.ToString(CultureInfo.InvariantCulture), firstStatement, pauseMs.ToString(CultureInfo.InvariantCulture),
        ];
        _running = driver switch
        {
            ClientDriver.Libpq => RunAsync(new(Python, [Source("writer.py"), .. arguments]), password),
            ClientDriver.Jdbc => RunAsync(
                new("java", ["-XX:TieredStopAtLevel=1", "-cp", string.Join(':', Jars), Source("Writer.java"), .. arguments]),
                password),
            _ => RunNpgsqlAsync(connectionString, password, firstStatement),
        };
    }

    public ClientDriver Driver { get; }

    public IReadOnlyList<string> Errors => [.. _errors];

    /// <summary>Each acknowledged commit as "DRIVER WRITER NUMBER".</summary>
    public IReadOnlyList<string> Commits => [.. _commits.Select(commit => commit.Key)];

    public static bool AreInstalled => Jars.All(File.Exists) && Directory.Exists("/usr/lib/python3/dist-packages/psycopg")
        && (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator).Any(d => File.Exists(Path.Combine(d, "javac")));

    /// <summary>
    /// The time at which the slowest writer first committed after <paramref name="since"/>, as a Stopwatch timestamp. Null until every
    /// writer has committed ten times since then, which includes prepared statements: drivers prepare one at its fifth execution.
    /// </summary>
    /// <param name="server">Only commits on this server count, as "ADDRESS/32:PORT"; null for any.</param>
    public long? AllWriteSince(long since, string? server = null)
    {
        if (_running.IsFaulted)
        {
            throw new InvalidOperationException($"the {Driver} writers have failed", _running.Exception);
        }

        var writers = _commits.Where(c => c.At > since && (server is null || c.Server == server)).ToLookup(c => c.Writer, c => c.At);
        var allHaveWritten = writers.Count(commits => commits.Count() >= 10) == Count;
        return allHaveWritten ? writers.Max(commits => commits.Min()) : null;
    }

    /// <summary>The longest time that a writer has needed for a commit after the timestamp, including its failed attempts.</summary>
    public TimeSpan LongestWait(long since) => _commits.GroupBy(c => c.Writer, c => c.At)
        .SelectMany(times => times.Zip(times.Skip(1))).Where(pair => pair.Second > since)
        .Max(pair => Stopwatch.GetElapsedTime(pair.First, pair.Second)) - _pause;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    private static string Source(string name) => Path.Combine(AppContext.BaseDirectory, "Applications", "drivers", name);

    private void Record(string? line)
    {
        if (line?.Split(' ') is ["ok", var writer, var number, var server])
        {
            _commits.Enqueue(($"{Driver} {writer} {number}", writer, server, Stopwatch.GetTimestamp()));
        }
        else if (line is not null)
        {
            _errors.Enqueue(line);
        }
    }

    private async Task RunAsync(ProgramCommand command, string? password)
    {
        using var process = ProgramRunner.Start(command with
        {
            Environment = new Dictionary<string, string?> { ["PGPASSWORD"] = password, ["JAVA_TOOL_OPTIONS"] = null },
        });
        process.OutputDataReceived += (_, line) => Record(line.Data);
        process.ErrorDataReceived += (_, line) => Record(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        await process.WaitForExitAsync(_stop.Token)
            .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
        process.Kill();
        await process.WaitForExitAsync(CancellationToken.None);
    }

    private async Task RunNpgsqlAsync(string connectionString, string? password, string firstStatement)
    {
        await using var source = NpgsqlDataSource.Create(new NpgsqlConnectionStringBuilder(connectionString) { Password = password });
        var writers = Enumerable.Range(0, Count).Select(writer => Task.Run(() => WriteAsync(source, writer, firstStatement)));
        await foreach (var ended in Task.WhenEach(writers))
        {
            await ended;
        }
    }

    private async Task WriteAsync(NpgsqlDataSource source, int writer, string firstStatement)
    {
        for (var number = 1; !_stop.IsCancellationRequested; number++)
        {
            var delay = TimeSpan.FromMilliseconds(50);
            var step = "while connecting";
            try
            {
                await using var connection = await source.OpenConnectionAsync();
                step = $"connected to {connection.Host}:{connection.Port}";
                await using var transaction = await connection.BeginTransactionAsync();
                if (number == 1)
                {
                    await using var first = new NpgsqlCommand(firstStatement, connection);
                    await first.ExecuteScalarAsync();
                }

                await using var insert = new NpgsqlCommand(
                    "INSERT INTO driver_writes VALUES ('Npgsql', $1, $2) RETURNING inet_server_addr() || ':' || inet_server_port()",
                    connection)
                {
                    Parameters = { new() { Value = writer }, new() { Value = number } },
                };
                var server = await insert.ExecuteScalarAsync();
                await transaction.CommitAsync();
                Record($"ok {writer} {number} {server}");
                delay = _pause;
            }
            catch (NpgsqlException e)
            {
                // A timeout, a reset and a closed connection have the same message, and differ only in the inner exception.
                var cause = e.InnerException is { } inner ? $"; {inner.Message}" : "";
                Record($"error {e.SqlState} {e.Message} (transient: {e.IsTransient}; {step}{cause})");
            }
            catch (Exception e) when (e is TimeoutException or OperationCanceledException)
            {
                // Npgsql does not wrap every expiry of its connection timeout.
                Record($"error  {e.Message}");
            }

            await Task.Delay(delay);
        }
    }
}
