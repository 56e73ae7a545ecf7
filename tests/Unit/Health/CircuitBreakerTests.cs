using PgCluster.Engine.Health;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Health;

public sealed class CircuitBreakerTests
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(60);

    private readonly FakeTimeProvider _time = new();
    private readonly CircuitBreaker _breaker;

    public CircuitBreakerTests() => _breaker = new CircuitBreaker(Window, 10, _time);

    [Fact]
    public void Read_and_write_errors_each_open_the_breaker_at_the_threshold()
    {
        Fail(9, NodeErrorKind.Read);
        Fail(9, NodeErrorKind.Write);
        Assert.False(_breaker.IsOpen("G1"));
        Fail(1, NodeErrorKind.Read);
        Assert.True(_breaker.IsOpen("G1", NodeErrorKind.Read));
        Assert.False(_breaker.IsOpen("G1", NodeErrorKind.Write));
        Fail(1, NodeErrorKind.Write);
        Assert.True(_breaker.IsOpen("G1", NodeErrorKind.Write));
        Assert.True(_breaker.IsOpen("G1"));
        Assert.False(_breaker.IsOpen("G2"));
    }

    [Fact]
    public void Errors_outside_the_window_do_not_count()
    {
        Fail(1, NodeErrorKind.Read);
        _time.Advance(Window - TimeSpan.FromTicks(1));
        Fail(9, NodeErrorKind.Read);
        Assert.True(_breaker.IsOpen("G1"));
        _time.Advance(TimeSpan.FromTicks(1));
        Assert.False(_breaker.IsOpen("G1"));
        Assert.Equal(9, _breaker.Count("G1", NodeErrorKind.Read));
        _time.Advance(Window);
        Assert.Equal(0, _breaker.Count("G1", NodeErrorKind.Read));
    }

    [Fact]
    public void The_newest_errors_are_kept_when_the_threshold_is_exceeded()
    {
        Fail(10, NodeErrorKind.Write);
        _time.Advance(Window / 2);
        Fail(10, NodeErrorKind.Write);
        _time.Advance(Window / 2);
        Assert.True(_breaker.IsOpen("G1"));
    }

    [Fact]
    public async Task The_breaker_is_thread_safe()
    {
        var breaker = new CircuitBreaker(Window, 1000, _time);
        await Parallel.ForAsync(0, 1000, TestContext.Current.CancellationToken, (i, _) =>
        {
            Assert.False(breaker.IsOpen("G1", (NodeErrorKind)(i % 2)));
            breaker.Record("G1", (NodeErrorKind)(i % 2));
            return ValueTask.CompletedTask;
        });
        Assert.Equal((500, 500), (breaker.Count("G1", NodeErrorKind.Read), breaker.Count("G1", NodeErrorKind.Write)));
    }

    [Fact]
    public void A_stopped_breaker_stays_closed()
    {
        using var stop = new CancellationTokenSource();
        var breaker = new CircuitBreaker(Window, 1, _time, stop.Token);
        breaker.Record("G1", NodeErrorKind.Read);
        Assert.True(breaker.IsOpen("G1"));
        stop.Cancel();
        Assert.False(breaker.IsOpen("G1"));
        breaker.Record("G1", NodeErrorKind.Read);
        Assert.False(breaker.IsOpen("G1"));
    }

    [Fact]
    public void A_zero_window_or_threshold_is_refused()
    {
        Assert.Throws<ArgumentOutOfRangeException>(() => new CircuitBreaker(TimeSpan.Zero, 1, _time));
        Assert.Throws<ArgumentOutOfRangeException>(() => new CircuitBreaker(Window, 0, _time));
    }

    private void Fail(int times, NodeErrorKind kind)
    {
        for (var i = 0; i < times; i++)
        {
            _breaker.Record("G1", kind);
        }
    }
}
