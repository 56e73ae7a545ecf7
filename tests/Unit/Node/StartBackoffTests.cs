using PgCluster.Engine.Node;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

public sealed class StartBackoffTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(true, "1 2 4 8 16 32 64 128 256 300 300")]
    [InlineData(false, "1 2 4 8 10 10")]
    public void The_delay_doubles_with_each_failure_up_to_a_limit(bool copies, string seconds)
    {
        var pause = new StartBackoff(_time);
        Assert.Equal(seconds, string.Join(' ', seconds.Split(' ').Select(_ => pause.Fail("t", copies).TotalSeconds)));
    }

    [Fact]
    public void A_new_term_or_a_success_resets_the_backoff()
    {
        var pause = new StartBackoff(_time);
        Assert.False(pause.IsOn("t"));
        pause.Fail("t", true);
        pause.Fail("t", true);
        Assert.Equal((true, false), (pause.IsOn("t"), pause.IsOn("u")));
        _time.Advance(TimeSpan.FromSeconds(2));
        Assert.False(pause.IsOn("t"));
        Assert.Equal(TimeSpan.FromSeconds(1), pause.Fail("u", true));
        pause.End();
        Assert.False(pause.IsOn("u"));
    }
}
