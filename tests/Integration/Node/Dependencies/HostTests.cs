using System.Text.RegularExpressions;
using Npgsql;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Leadership.Fencing;

namespace PgCluster.Tests.Integration.Node.Dependencies;

/// <summary>What a failover and a rejoin need from the hosts.</summary>
[Trait("Run", "all")]
public sealed partial class HostTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task Files_that_would_break_a_rejoin_are_reported()
    {
        await using var lab = await PrivateLab.StartAsync(2);
        await AddAsync("pg_hba.conf.bak", "000");
        await AddAsync("server.key", "444");

        await lab.UntilCheckAsync("CanBeCopied", CheckStatus.Failed, "pg_hba.conf.bak");
        await lab.UntilCheckAsync("CanBeRewound", CheckStatus.Warning, "server.key");

        Task AddAsync(string name, string mode) =>
            lab.RunAsync("/usr/bin/install", "-m", mode, "/dev/null", Path.Combine(lab.DataOf("pg02"), name));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_failover_and_a_rejoin_succeed_after_the_host_names_have_stopped_resolving()
    {
        await using var lab = await PrivateLab.StartAsync();
        var hosts = await RestartWithHostNamesAsync(lab);

        await File.WriteAllTextAsync(hosts, "", Token);
        await Task.Delay(TimeSpan.FromSeconds(5), Token);
        var old = await UntilReplicatingAsync(lab, old: null);
        await lab.EndPostmasterAsync(old, UnixSignal.Kill);

        await lab.InsertAsync(await UntilReplicatingAsync(lab, old), "without_dns", 1);
        await lab.UntilCheckAsync("NameResolution", CheckStatus.Failed, "DNS lookup of localhost");
    }

    /// <summary>Runs agents and servers in mount namespaces in which the returned file is the only source of names.</summary>
    private static async Task<string> RestartWithHostNamesAsync(PrivateLab lab)
    {
        var program = (await File.ReadAllTextAsync($"/proc/{lab.Process("agent-pg01").Pid}/cmdline", Token)).Split('\0')[0];
        var (hosts, wrapper) = (Path.Combine(lab.Info.Path, "hosts"), Path.Combine(lab.Info.Path, "agent.sh"));
        await File.WriteAllTextAsync(hosts, "127.0.0.1 localhost\n", Token);
        await File.WriteAllTextAsync(hosts + ".nss", "passwd: files\ngroup: files\nhosts: files\n", Token);
        await File.WriteAllTextAsync(wrapper + ".in", $"""
            #!/bin/sh
            exec unshare --map-current-user --keep-caps --mount sh -ec 'mount --bind {hosts} /etc/hosts
                mount --bind {hosts}.nss /etc/nsswitch.conf; exec "$0" "$@"' {program} "$@"
            """, Token);
        await lab.RunAsync("/usr/bin/install", wrapper + ".in", wrapper);
        string[] nodes = ["pg01", "pg02", "pg03"];
        await lab.PowerOffAsync(nodes);
        var text = await File.ReadAllTextAsync(lab.Info.ConfigFile, Token);
        await File.WriteAllTextAsync(lab.Info.ConfigFile, NodeHost().Replace(text, "$1localhost"), Token);
        foreach (var node in nodes)
        {
            await lab.StartAgainAsync("agent-" + node, program: wrapper);
        }

        await UntilReplicatingAsync(lab, old: null);
        await lab.WaitUntilLedAsync();
        await lab.UntilAllSynchronousAsync();
        return hosts;
    }

    /// <summary>Waits until a leader other than <paramref name="old"/> has two standbys, and returns it.</summary>
    private static async Task<string> UntilReplicatingAsync(PrivateLab lab, string? old)
    {
        string? leader = null;
        await Poll.UntilAsync("two standbys stream from the leader", async () =>
        {
            try
            {
                leader = (await lab.Store.GetLeaderAsync(Token))?.Node;
                return leader is not null && leader != old
                    && await lab.SqlAsync(leader, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "2";
            }
            catch (NpgsqlException)
            {
                return false;
            }
        });
        return leader!;
    }

    /// <summary>Matches the host of each [[nodes]] table. Group 1 is everything before the address.</summary>
    [GeneratedRegex(@"(\[\[nodes\]\][^\[]*?\nhost = "")127\.0\.0\.1")]
    private static partial Regex NodeHost();
}
