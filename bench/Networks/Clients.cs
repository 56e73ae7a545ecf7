using System.Diagnostics;
using PgCluster.Tests.Integration.Applications;

namespace PgCluster.Bench.Networks;

/// <summary>The writers on every route of a contender.</summary>
internal sealed class Clients : IAsyncDisposable
{
    // With a shorter pause, the writers alone saturate two cores.
    private const int PauseMs = 200;

    private readonly Bed _bed;
    private readonly IContender _contender;
    private readonly ILookup<string, DriverWriters> _routes;

    private Clients(Bed bed, IContender contender) => (_bed, _contender, _routes) = (
        bed, contender,
        contender.Routes.ToLookup(r => r.Name, r => new DriverWriters(r.Driver, r.ConnectionString, contender.Password, pauseMs: PauseMs)));

    private IEnumerable<DriverWriters> All => _routes.SelectMany(writers => writers);

    public static async Task<Clients> StartAsync(Bed bed, IContender contender)
    {
        await QueryAsync(bed, contender, $"DROP TABLE IF EXISTS driver_writes; {DriverWriters.CreateTable}");
        var clients = new Clients(bed, contender);
        await clients.UntilAllWriteAsync();
        return clients;
    }

    /// <summary>Runs an action, and returns for each route the longest wait of a writer, and the errors.</summary>
    public async Task<(string Route, double Seconds, int Errors)[]> MeasureAsync(Func<Task> action)
    {
        var (began, errors) = (Stopwatch.GetTimestamp(), All.ToDictionary(writers => writers, writers => writers.Errors.Count));
        await action();
        await UntilAllWriteAsync();
        PrintErrorsAfter(errors);
        return
        [
            .. _routes.Select(route => (
                route.Key, route.Max(writers => writers.LongestWait(began)).TotalSeconds, route.Sum(w => w.Errors.Count - errors[w]))),
        ];
    }

    /// <summary>Two routes with the same driver write the same rows, so the rows are counted.</summary>
    public async Task<int> CountLostCommitsAsync()
    {
        var acknowledged = All.SelectMany(writers => writers.Commits).CountBy(row => row).ToList();
        var stored = (await QueryAsync(_bed, _contender, "SELECT concat_ws(' ', driver, writer, number) FROM driver_writes"))
            .Split('\n').CountBy(row => row).ToDictionary();
        return acknowledged.Sum(row => Math.Max(0, row.Value - stored.GetValueOrDefault(row.Key)));
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(All.Select(writers => writers.DisposeAsync().AsTask()));

    public static Task<string> QueryAsync(Bed bed, IContender contender, string sql)
    {
        Environment.SetEnvironmentVariable("PGPASSWORD", contender.Password);
        return bed.RunAsync("psql", "-XAtqw", "-v", "ON_ERROR_STOP=1", "-c", sql, contender.Routes[0].ConnectionString);
    }

    /// <summary>Prints the first new error of each driver on each route, which usually names the cause.</summary>
    private void PrintErrorsAfter(Dictionary<DriverWriters, int> earlierErrors)
    {
        foreach (var route in _routes)
        {
            foreach (var writers in route)
            {
                if (writers.Errors.ElementAtOrDefault(earlierErrors[writers]) is { } error)
                {
                    BenchOutput.Progress($"{route.Key}, {writers.Driver}: {error}");
                }
            }
        }
    }

    private Task UntilAllWriteAsync()
    {
        var since = Stopwatch.GetTimestamp();
        return Task.WhenAll(All.Select(writers => _bed.UntilAsync(
            $"all {writers.Driver} writers commit", () => Task.FromResult(writers.AllWriteSince(since) is not null))));
    }
}
