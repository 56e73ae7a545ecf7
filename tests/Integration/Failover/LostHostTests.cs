using System.Diagnostics;
using PgCluster.Adapters.Process;
using PgCluster.Bench.Hosts;
using PgCluster.Client;
using PgCluster.Engine.Configuration;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Failover;

/// <summary>
/// Three hosts, each with PostgreSQL, its agent and a member of etcd, one of which is cut off without a word: the cluster of the fault
/// suite, as it is made of namespaces.
/// </summary>
[Trait("Run", "all")]
[Trait("Lease", "short")]
public sealed class LostHostTests
{
    // Votes and a promotion on a machine that may have more to do; what waits for a lost connection waits for minutes.
    private static readonly TimeSpan Lease = NewClusterDefaults.Leader.StandbyLease;
    private static readonly TimeSpan Moment = TimeSpan.FromSeconds(30);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public Task A_primary_whose_host_is_cut_off_silently_is_fenced_and_replaced_and_comes_back() =>
        HubTest.RunAsync(typeof(LostHostTests), nameof(On_the_network_of_the_hosts));

    [Fact(Explicit = true)]
    public async Task On_the_network_of_the_hosts()
    {
        var options = new HostedClusterOptions { Agent = TestAgent.Path };
        var network = HubTest.OpenNetwork();
        await using var cluster = new HostCluster(network, EtcdLayout.Shared, options);
        await cluster.StartAsync(Token);
        var old = await WaitUntilSoundAsync(cluster);

        // The worst case: etcd elects a leader of its own then, and starts every lease anew.
        await EtcdLeader.MoveToAsync(cluster.EtcdHosts, cluster.Host(old), Token);
        await using var meter = await WriteGapMeter.StartAsync(
            new WriteGapOptions { Uri = cluster.ClientUri, Writers = 2, PauseBetweenCommits = TimeSpan.FromMilliseconds(50) }, Token);
        var (postmaster, clock) = (cluster.Postmaster(old), Stopwatch.StartNew());
        await cluster.Host(old).UnplugAsync();
        var next = old;
        await Poll.UntilAsync("another node is the primary", async () => (next = await PrimaryAsync(cluster) ?? old) != old);

        Assert.True(clock.Elapsed < Lease + Moment, $"{next} took over after {clock.Elapsed}");
        Assert.True(clock.Elapsed > Lease / 2, $"{next} took over after {clock.Elapsed}, when {old} may still have led");
        Assert.True(ProcessStat.Read(postmaster.Pid) is null or { State: 'T' } || !postmaster.IsRunning, $"{old} ran when {next} led");
        await Poll.UntilAsync("the old primary is killed", () => !postmaster.IsRunning);

        await cluster.UndoAsync();
        await cluster.Host(old).PlugAsync();
        Assert.Equal(next, await WaitUntilSoundAsync(cluster));
        var gap = await meter.StopAsync(CancellationToken.None);
        Assert.Equal((0L, 0L), (gap.LostCommits, gap.DoubledCommits));
    }

    /// <summary>Until one node is the primary and the others stream from it on its timeline; its name.</summary>
    private static async Task<string> WaitUntilSoundAsync(HostCluster cluster)
    {
        var (primary, seen) = ("", "");
        try
        {
            await Poll.UntilAsync(
                "the cluster is sound",
                async () =>
                {
                    try
                    {
                        var nodes = await cluster.Client.GetNodesAsync(Token);
                        seen = string.Join("; ", nodes.Select(n => $"{n.Name} {n.Role} {n.State} {n.Evidence}"));
                        primary = nodes.SingleOrDefault(n => n is { Role: NodeRole.Primary, State: NodeState.Running })?.Name ?? "";
                        return nodes.Count(n => n is { Role: NodeRole.Standby, State: NodeState.Running } && n.Upstream == primary)
                            == nodes.Count - 1
                            && nodes.Select(n => n.Timeline).Distinct().Count() == 1
                            && nodes.Count(n => n.SyncState == SyncState.Quorum) == nodes.Count - 1
                            && await PrimaryAsync(cluster) == primary;
                    }
                    catch (PgClusterException e)
                    {
                        seen = e.Message;
                        return false;
                    }
                },
                TimeSpan.FromSeconds(150));
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} Last seen: {seen}", e);
        }

        return primary;
    }

    private static async Task<string?> PrimaryAsync(HostCluster cluster)
    {
        try
        {
            return (await cluster.Client.GetClusterAsync(Token)).Primary;
        }
        catch (PgClusterException)
        {
            // etcd elects a leader of its own meanwhile.
            return null;
        }
    }
}
