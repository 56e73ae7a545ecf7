using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Replication.Roles;

namespace PgCluster.Tests.Integration.Replication.Topology;

/// <summary>A standby with recovery_min_apply_delay.</summary>
[Collection<TopologyCluster>]
[Trait("Run", "all")]
public sealed class DelayedStandbyTests(TopologyLab lab)
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_delayed_standby_keeps_its_delay_and_its_data_through_failovers_and_a_restart()
    {
        var nodes = await lab.ResetAsync();
        var delayed = nodes[3];
        await lab.InsertAsync(nodes[0], "delayed", 5);
        await lab.UntilReplayedAsync();
        await lab.SetAsync(new() { Name = delayed, NoFailover = true, NoLoadBalance = true });
        await SetDelayAsync(delayed, "1h");
        await lab.SqlAsync(nodes[0], "DELETE FROM delayed");
        Assert.Contains(await lab.Cluster.CheckAsync(Token), c => c is { Name: "DelayedStandby", Status: CheckStatus.Passed });
        var postmaster = lab.Postmaster(delayed);

        await lab.FailOverWhenReadyAsync(nodes[1]);
        await lab.WaitForListAsync(nodes[1], "a standby is listed", list => list.Count == 1);
        await lab.PowerOffAsync(nodes[1]);
        var primary = await lab.UntilReplacedAsync(nodes[1]);
        await lab.PowerOnAsync(nodes[1]);
        await lab.UntilStreamsAsync(nodes[1], primary);

        Assert.Equal(("5", postmaster), (await lab.SqlAsync(delayed, "SELECT count(*) FROM delayed"), lab.Postmaster(delayed)));

        // It does not stream before its delay has passed, and must not hold up a maintenance until then.
        var restart = await lab.Cluster.PrepareAsync(new RestartRequest { Nodes = [delayed] }, Token);
        var restarted = await restart.RunAsync(null, Token);
        Assert.True(restarted.Outcome == OperationOutcome.Succeeded, restarted.Error);
        var ready = await lab.Cluster.WaitForNodesAsync([delayed], NodeCondition.Ready, TimeSpan.FromMinutes(1), null, Token);
        Assert.Equal(NodeState.NotStreaming, Assert.Single(ready).State);

        await SetDelayAsync(delayed, null);
        await lab.UntilStreamsAsync(delayed, primary);
        await lab.EveryNodeHasAsync("delayed", 0);
    }

    private async Task SetDelayAsync(string node, string? delay)
    {
        var request =
            new SettingsRequest { Nodes = [node], Values = new Dictionary<string, string?> { ["recovery_min_apply_delay"] = delay } };
        var report = await (await lab.Cluster.PrepareAsync(request, Token)).RunAsync(null, Token);
        Assert.True(report.Outcome == OperationOutcome.Succeeded, report.Error);
    }
}
