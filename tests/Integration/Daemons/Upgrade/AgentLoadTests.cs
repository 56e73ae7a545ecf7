using System.Diagnostics;
using System.Net;
using System.Text.Json;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Store;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Grpc;
using PgCluster.Tests.Integration.Handoff;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Daemons.Upgrade;

/// <summary>
/// Upgrades the leader's agent repeatedly under new connections and open streams. No connection is refused or reset, and the leader does
/// not change.
/// </summary>
[Collection(UpgradeLoadGroup.Name)]
[Trait("Run", "soak")]
public sealed class AgentLoadTests(UpgradeLab lab) : IClassFixture<UpgradeLab>
{
    private const int ConnectionsPerSecond = 1000;

    // The rate that two cores sustain when the servers, the agents and the load share them.
    private const int LeastPerSecond = 200;

    private const int Streams = 200;
    private const int Upgrades = 20;

    // The log entry "Closing N streams that are still open after S s".
    private const string ClosingStreamsEvent = "\"EventId\":5021,";

    // The longest that a client may wait when it connects during a handoff, on the same two cores.
    private static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(5);

    // The tolerance between a timer and the clock.
    private static readonly TimeSpan ClockStep = TimeSpan.FromMilliseconds(50);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Twenty_upgrades_under_load_fail_no_connection()
    {
        await lab.WaitUntilSoundAsync();
        var primary = await lab.PrimaryAsync();
        var before = (await LeaderAsync())!;
        var address = lab.Config.Nodes.Single(n => n.Name == primary).Agent;
        var watchers = Enumerable.Range(0, Streams).Select(_ => new HealthWatcher(new Uri($"http://{address}"))).ToArray();
        using var load = new ConnectionLoad(ConnectionsPerSecond, async () =>
        {
            await HealthCheckCall.AskAsync(IPEndPoint.Parse(address.ToString()));
            return "SERVING";
        });
        using var stop = new CancellationTokenSource();
        var leaders = LeadersAsync(stop.Token);
        var longestDrain = TimeSpan.Zero;
        try
        {
            await Poll.UntilAsync("all streams are open", () => watchers.All(w => w.Opened == 1 || w.Failure is not null));
            load.Start();
            for (var i = 1; i <= Upgrades; i++)
            {
                var name = "agent-" + primary;
                var old = lab.Process(name);
                var began = Stopwatch.GetTimestamp();
                await lab.StartAgainAsync(name);
                var successor = lab.Process(name);
                await Poll.UntilAsync($"the old {name} has ended", () => !old.IsRunning, TimeSpan.FromMinutes(3));
                Assert.True(successor.IsRunning, LogOf(name));

                // The old process closed all its streams at the deadline, and all are open on the new process.
                var (ended, seconds) = LastDrain(name);
                Assert.Equal(Streams, ended);
                Assert.True(seconds > (UpgradeLab.DrainTimeout - ClockStep).TotalSeconds, $"its streams went on for {seconds} s");
                await Poll.UntilAsync(
                    $"all streams are open after upgrade {i}", () => watchers.All(w => w.Opened == i + 1 || w.Failure is not null));
                Assert.All(watchers, w => Assert.Null(w.Failure));
                Assert.All(watchers, w => Assert.Equal(i, w.Ended.Count));
                Assert.All(watchers, w => Assert.True(
                    Stopwatch.GetElapsedTime(began, w.Ended[^1]) >= UpgradeLab.DrainTimeout, "a stream was ended before its deadline"));
                longestDrain = watchers.Select(w => Stopwatch.GetElapsedTime(began, w.Ended[^1])).Append(longestDrain).Max();
                Assert.Empty(load.Failures);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await load.StopAsync();
            foreach (var watcher in watchers)
            {
                await watcher.DisposeAsync();
            }

            TestContext.Current.SendDiagnosticMessage(
                $"{Upgrades} upgrades: {load}, {load.Failures.Count} failed; {Streams} streams, {watchers.Sum(w => w.Ended.Count)} ended "
                    + $"at a deadline, at most {longestDrain.TotalSeconds:0.0} s after the successor's start, "
                    + $"{watchers.Count(w => w.Failure is not null)} otherwise; nobody accepted for "
                    + $"{string.Join(", ", lab.Gaps("agent-" + primary).Select(g => $"{g.TotalMilliseconds:0}"))} ms");
        }

        Assert.Empty(load.Failures);
        Assert.Equal(["SERVING"], load.Served.Keys);
        Assert.True(load.Longest < LongestWait, $"{load}");
        Assert.True(load.Rate >= LeastPerSecond, $"{load}");
        Assert.Equal([primary], await leaders);
        Assert.Equal(before.Timeline, (await LeaderAsync())!.Timeline);
        await lab.WaitUntilSoundAsync();
        await lab.WaitUntilLedAsync();
    }

    /// <summary>
    /// Collects the names of all leaders until it is stopped, including "nobody". It skips the times at which etcd does not respond.
    /// </summary>
    private async Task<IReadOnlyCollection<string>> LeadersAsync(CancellationToken stop)
    {
        HashSet<string> seen = [];
        while (!stop.IsCancellationRequested)
        {
            try
            {
                seen.Add((await LeaderAsync())?.Node ?? "nobody");
            }
            catch (PgClusterException)
            {
                // The next iteration retries.
            }

            await Task.Delay(50, CancellationToken.None);
        }

        return seen;
    }

    /// <summary>The number and duration of the streams that the last replaced process closed, from its log.</summary>
    private (int Count, double Seconds) LastDrain(string name)
    {
        var line = JsonElement.Parse(
            File.ReadLines(FileOf(name)).Last(line => line.Contains(ClosingStreamsEvent, StringComparison.Ordinal)))
            .GetProperty("State");
        return (line.GetProperty("Count").GetInt32(), line.GetProperty("Seconds").GetDouble());
    }

    private string FileOf(string name) => lab.Info.Processes.Single(p => p.Name == name).LogFile;

    private async Task<LeaderRecord?> LeaderAsync() => LeaderRecord.FromJson((await lab.Store.GetAsync(StoreKeys.Leader, Token))?.Value);

    private string LogOf(string name) => string.Join('\n', File.ReadLines(FileOf(name)).TakeLast(60));
}
