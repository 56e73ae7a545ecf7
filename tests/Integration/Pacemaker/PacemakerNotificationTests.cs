using System.Text.Json.Nodes;
using PgCluster.Adapters.Process;
using PgCluster.Client;
using PgCluster.Playground.Pacemaker;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Pacemaker;

/// <summary>What a receiver with only_problems gets under a real Pacemaker. It takes minutes, so it runs only when asked for.</summary>
[Collection(PacemakerPlaygroundGroup.Name)]
public sealed class PacemakerNotificationTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact(Explicit = true)]
    [Trait("Run", "soak")]
    public async Task A_failover_by_Pacemaker_is_a_problem_and_a_planned_one_is_not()
    {
        var network = await PacemakerLab.MakeHostsAsync(Token);
        var directory = Path.Combine(Path.GetTempPath(), "pgcluster-" + Guid.NewGuid().ToString("N")[..8]);
        var settings = new Dictionary<string, string> { ["agent.handoff_directory"] = directory };
        var hosts = new PacemakerHosts(network, new() { Agents = true, AgentExecutable = TestAgent.Path, Settings = settings });
        var log = Path.Combine(directory, "events");
        try
        {
            await network.ConnectAsync(Token);
            await hosts.StartAsync(null, Token);
            await hosts.WaitUntilSoundAsync(PacemakerCluster.Patience, Token);
            DurableFile.Write(log, "", UnixFileMode.UserRead | UnixFileMode.UserWrite, OsAccount.Find("postgres"));
            await File.AppendAllTextAsync(hosts.ConfigFile, $"""

                [[notifications]]
                name = "on-call"
                type = "program"
                only_problems = true
                command = ["tee", "-a", "{log}"]
                """, Token);
            await using var cluster = ClusterConnection.Open(hosts.ConfigFile);
            var reload = await cluster.PrepareAsync(new DaemonUpgradeRequest { DrainTimeout = TimeSpan.FromSeconds(2) }, Token);
            Assert.Null((await reload.RunAsync(null, Token)).Error);
            Assert.Null((await (await cluster.PrepareAsync(new FailoverRequest(), Token)).RunAsync(null, Token)).Error);
            await hosts.WaitUntilSoundAsync(PacemakerCluster.Patience, Token);
            Assert.Empty(Failovers());

            var primary = (await cluster.GetClusterAsync(Token)).Primary!;
            hosts.Postmaster(primary)!.Value.Signal(UnixSignal.Kill);

            await Poll.UntilAsync("the failover is reported", () => Failovers().Length > 0, PacemakerCluster.Patience);
            Assert.Equal(primary, (string?)Assert.Single(Failovers())["old_primary"]);
        }
        finally
        {
            await network.RemoveAsync(CancellationToken.None);
            if (Directory.Exists(directory))
            {
                Directory.Delete(directory, recursive: true);
            }
        }

        JsonNode[] Failovers() =>
            [.. File.ReadLines(log).Select(line => JsonNode.Parse(line)!).Where(e => (string?)e["condition"] == "UnplannedFailover")];
    }
}
