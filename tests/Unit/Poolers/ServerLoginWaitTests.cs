using PgCluster.Engine.Cluster;
using PgCluster.Engine.Poolers;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class ServerLoginWaitTests
{
    private static readonly PoolerServer Idle = new("shop", "10.0.0.1", 5432, InUse: false);

    [Fact]
    public async Task A_pooler_without_connections_is_reloaded_at_once() => Assert.Equal(0, await MeasureAsync(_ => []));

    [Fact]
    public async Task A_reload_waits_until_a_pool_has_stopped_growing()
    {
        // Each login is too quick to be seen. The last is at 600 ms.
        var waited = await MeasureAsync(milliseconds => [.. Enumerable.Repeat(Idle, 1 + (Math.Min(milliseconds, 600) / 100))]);

        Assert.InRange(waited, 800, 900);
    }

    [Fact]
    public async Task A_login_that_hangs_delays_a_reload_only_until_the_limit() =>
        Assert.InRange(await MeasureAsync(_ => [Idle with { InUse = true }]), 2000, 2050);

    /// <summary>The wait in milliseconds of a clock that advances with each poll.</summary>
    private static async Task<int> MeasureAsync(Func<int, IReadOnlyList<PoolerServer>> serversAt)
    {
        var time = new PollClock();
        await using var console = new FakeConsole { Servers = () => serversAt(time.Milliseconds) };
        await ServerLoginWait.RunAsync(console, TimeSpan.FromSeconds(2), time, TestContext.Current.CancellationToken);
        return time.Milliseconds;
    }

    /// <summary>Ends each delay at once, and advances by its length.</summary>
    private sealed class PollClock : TimeProvider
    {
        public int Milliseconds { get; private set; }

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => Milliseconds;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Milliseconds += (int)dueTime.TotalMilliseconds;
            return System.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }
}
