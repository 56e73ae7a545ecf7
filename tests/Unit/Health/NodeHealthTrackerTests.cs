using PgCluster.Engine.Cluster;
using PgCluster.Engine.Health;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Health;

public sealed class NodeHealthTrackerTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly NodeHealthTracker _node;

    public NodeHealthTrackerTests() => _node = new NodeHealthTracker("G1", _time);

    [Fact]
    public void A_node_is_healthy_after_three_successful_probes_and_unhealthy_after_one_failure()
    {
        Assert.Equal(HealthState.Unknown, _node.State);
        Assert.Null(_node.Vote());
        Assert.Equal(
            [
                HealthState.Unknown, HealthState.Unknown, HealthState.Healthy, HealthState.Unhealthy, HealthState.Unhealthy,
                HealthState.Unhealthy, HealthState.Healthy
            ],
            new[] { true, true, true, false, true, true, true }.Select(Look));
    }

    [Fact]
    public void A_failed_first_probe_makes_a_node_unhealthy() => Assert.Equal(HealthState.Unhealthy, Look(false));

    [Fact]
    public async Task The_tracker_is_thread_safe()
    {
        await Parallel.ForAsync(0, 2000, TestContext.Current.CancellationToken, (i, _) =>
        {
            _node.Record(Clinic.Look("G1", i % 7 != 0));
            Assert.NotNull(_node.Vote());
            return ValueTask.CompletedTask;
        });
        Assert.Equal(
            [HealthState.Unhealthy, HealthState.Unhealthy, HealthState.Unhealthy, HealthState.Healthy],
            new[] { false, true, true, true }.Select(Look));
    }

    [Fact]
    public void A_vote_has_the_ages_of_the_last_probe_and_the_last_successful_probe()
    {
        _node.Record(Clinic.Look("G1", true, _time.GetTimestamp()));
        _time.Advance(TimeSpan.FromSeconds(2));
        _node.Record(Clinic.Look("G1", false, _time.GetTimestamp()));
        _time.Advance(TimeSpan.FromSeconds(0.5));

        // The ages do not depend on the wall clock.
        _time.SetUtcNow(DateTimeOffset.UnixEpoch);
        Assert.Equal(new HealthVote("G1", 500, 2500, false, false, false, 3, "gone"), _node.Vote());
    }

    [Theory]
    [InlineData(NodeState.Running, true, true)]
    [InlineData(NodeState.NotStreaming, true, true)]
    [InlineData(NodeState.Running, false, false)]
    [InlineData(NodeState.Starting, true, false)]
    [InlineData(NodeState.Stopped, true, false)]
    [InlineData(NodeState.Crashed, true, false)]
    [InlineData(null, true, false)]
    public void A_probe_succeeds_only_if_both_agent_and_server_are_healthy(NodeState? agent, bool postgres, bool well) =>
        Assert.Equal(
            well, new NodeProbe("G1", 0, default, agent is { } state ? Clinic.Report("G1", state: state) : null, postgres, "").Success);

    private HealthState Look(bool well)
    {
        _node.Record(Clinic.Look("G1", well));
        return _node.State;
    }
}
