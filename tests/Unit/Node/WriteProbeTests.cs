using NSubstitute;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Node;
using PgCluster.Engine.Ports;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

public sealed class WriteProbeTests
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private static readonly PostgresStatus Running = new() { State = NodeState.Running, PostmasterPid = 1 };

    private readonly FakeTimeProvider _time = new();
    private readonly IDataDirectory _directory = Substitute.For<IDataDirectory>();

    [Fact]
    public void A_hanging_write_is_a_fault_until_it_completes_and_no_second_write_starts()
    {
        var write = new TaskCompletionSource<string?>();
        _directory.TryWriteAsync().Returns(write.Task);
        var probe = new WriteProbe(_directory, Interval, _time);

        probe.Follow(Running);
        Assert.Null(probe.Fault);
        _time.Advance(Interval * 2);
        probe.Follow(Running);
        Assert.Contains("has not finished", probe.Fault, StringComparison.Ordinal);
        Assert.Single(_directory.ReceivedCalls());

        write.SetResult(null);
        Assert.Null(probe.Fault);
    }

    [Fact]
    public void A_failure_is_still_reported_while_the_next_write_runs()
    {
        _directory.TryWriteAsync().Returns(Task.FromResult<string?>("the disk is full"), new TaskCompletionSource<string?>().Task);
        var probe = new WriteProbe(_directory, Interval, _time);

        probe.Follow(Running);
        _time.Advance(Interval);
        probe.Follow(Running);

        Assert.Equal(("the disk is full", 2), (probe.Fault, _directory.ReceivedCalls().Count()));
    }

    [Fact]
    public void Only_a_second_failure_in_a_row_means_that_the_disk_rejects_writes()
    {
        _directory.TryWriteAsync().Returns("full", null, "full", "full");
        var probe = new WriteProbe(_directory, Interval, _time);

        var seen = Enumerable.Range(0, 4).Select(_ =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            probe.Follow(Running with { Role = NodeRole.Primary });
            return probe.IsRejected;
        });

        Assert.Equal([false, false, false, true], seen.ToArray());
    }

    [Fact]
    public void A_data_directory_without_a_server_is_not_written_to()
    {
        new WriteProbe(_directory, Interval, _time).Follow(new PostgresStatus { State = NodeState.Stopped });

        Assert.Empty(_directory.ReceivedCalls());
    }
}
