using PgCluster.Engine.Leadership;
using PgCluster.Tests.Unit.Leadership;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

public sealed class WatchdogStarterTests
{
    private readonly FakeGuard _process = new(new FakeTimeProvider());
    private readonly RecordingLogger<WatchdogStarter> _logger = new();
    private readonly WatchdogStarter _guard;

    public WatchdogStarterTests() => _guard = new WatchdogStarter(_process, _logger);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_watchdog_start_failure_is_logged_once_and_cleared_by_a_success()
    {
        _process.Start = _ => Task.FromException(new PgClusterException(Reason.NotSupportedHere, "/dev/watchdog cannot be used"));
        for (var look = 0; look < 3; look++)
        {
            _guard.Ensure(0, Token);
            await _guard.Ensuring;
            Assert.Equal("/dev/watchdog cannot be used", _guard.Obstacle);
        }

        Assert.Single(_logger.Entries);
        _process.Start = _ => Task.CompletedTask;
        _guard.Ensure(0, Token);
        await _guard.Ensuring;
        Assert.Null(_guard.Obstacle);
    }

    [Fact]
    public void A_starting_watchdog_is_not_awaited_or_started_twice()
    {
        _process.Start = _ => new TaskCompletionSource().Task;
        _guard.Ensure(0, Token);
        _guard.Ensure(0, Token);

        Assert.False(_guard.Ensuring.IsCompleted);
        Assert.Equal(1, _process.Ensured);
    }
}
