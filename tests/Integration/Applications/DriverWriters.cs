using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Npgsql;
using PgCluster.Tests.Integration.Fixtures;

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
    private readonly Task _running;

    public DriverWriters(ClientDriver driver, string connectionString, string? password)
    {
        Driver = driver;
        var count = Count.ToString(CultureInfo.InvariantCulture);
        _running = driver switch
        {
            ClientDriver.Libpq => RunAsync(new(Python, [Source("writer.py"), connectionString, count]), password),
            ClientDriver.Jdbc => RunAsync(
                new("java", ["-XX:TieredStopAtLevel=1", "-cp", string.Join(':', Jars), Source("Writer.java"), connectionString, count]),
                password),
            _ => RunNpgsqlAsync(connectionString, password),
        };
    }

    public ClientDriver Driver { get; }

    public IReadOnlyList<string> Errors => [.. _errors];

    /// <summary>Each acknowledged commit as "DRIVER WRITER NUMBER".</summary>
    public IReadOnlyList<string> Commits => [.. _commits.Select(commit => commit.Key)];

    /// <summary>Skips the calling test where a driver is not installed.</summary>
    public static void SkipUnlessInstalled()
    {
        var path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        Assert.SkipUnless(
            Jars.All(File.Exists) && path.Any(d => File.Exists(Path.Combine(d, "javac")))
                && Directory.Exists("/usr/lib/python3/dist-packages/psycopg"),
            "it needs the packages default-jdk-headless, libpostgresql-jdbc-java, libhikaricp-java and python3-psycopg");
    }

    /// <summary>
    /// Waits until every writer has committed ten times on a server; returns the timestamp of the last writer's first commit.
    /// </summary>
    /// <param name="since">Only commits after this timestamp count.</param>
    public async Task<long> UntilAllWriteAsync(string host, int port, long since)
    {
        var server = string.Create(CultureInfo.InvariantCulture, $"{host}/32:{port}");
        ILookup<string, long> Writers() => _commits.Where(c => c.Server == server && c.At > since).ToLookup(c => c.Writer, c => c.At);
        try
        {
            // Ten, because drivers prepare a statement at its fifth execution.
            await Poll.UntilAsync(
                $"all {Driver} writers commit on {server}", () => Writers().Count(commits => commits.Count() >= 10) == Count);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} Errors: {string.Join("; ", Errors.Distinct())}", e);
        }

        return Writers().Max(commits => commits.Min());
    }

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

    private async Task RunNpgsqlAsync(string connectionString, string? password)
    {
        await using var source = NpgsqlDataSource.Create(new NpgsqlConnectionStringBuilder(connectionString) { Password = password });
        await Task.WhenAll(Enumerable.Range(0, Count).Select(writer => Task.Run(() => WriteAsync(source, writer))));
    }

    private async Task WriteAsync(NpgsqlDataSource source, int writer)
    {
        for (var number = 1; !_stop.IsCancellationRequested; number++)
        {
            try
            {
                await using var connection = await source.OpenConnectionAsync();
                await using var transaction = await connection.BeginTransactionAsync();
                await using var insert = new NpgsqlCommand(
                    "INSERT INTO driver_writes VALUES ('Npgsql', $1, $2) RETURNING inet_server_addr() || ':' || inet_server_port()",
                    connection)
                {
                    Parameters = { new() { Value = writer }, new() { Value = number } },
                };
                var server = await insert.ExecuteScalarAsync();
                await transaction.CommitAsync();
                Record($"ok {writer} {number} {server}");
            }
            catch (NpgsqlException e)
            {
                Record($"error {e.SqlState} {e.Message} (transient: {e.IsTransient})");
            }

            await Task.Delay(50);
        }
    }
}
