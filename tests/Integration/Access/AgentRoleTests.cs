using System.Text.RegularExpressions;
using PgCluster.Client;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Access;

/// <summary>Agents that are no superuser at their servers, by the statements in docs/how-to/existing.md.</summary>
[Trait("Run", "soak")]
public sealed partial class AgentRoleTests(RepairLab lab) : IClassFixture<RepairLab>
{
    private const string Role = "pgcluster";

    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task The_documented_role_suffices_for_failovers_and_repairs()
    {
        await lab.WaitUntilSoundAsync();
        await lab.AskAsync(await lab.PrimaryAsync(), await ReadDocumentedSqlAsync());
        var password = Guid.NewGuid().ToString("N");
        await lab.AskAsync(await lab.PrimaryAsync(), $"ALTER ROLE {Role} PASSWORD '{password}'");
        await File.AppendAllTextAsync(lab.Info.PasswordFile, $"*:*:*:{Role}:{password}\n", Token);

        // Restarts every agent with that role.
        var asRole = new Dictionary<string, string?> { ["PGCLUSTER_POSTGRES_USER"] = Role, ["PGCLUSTER_POSTGRES_REPLICATION_USER"] = Role };
        foreach (var node in lab.Config.Nodes)
        {
            await lab.KillAsync("agent-" + node.Name);
            await lab.StartAgainAsync("agent-" + node.Name, asRole);
            await lab.WaitUntilLedAndSoundAsync();
        }

        await using var cluster = ClusterConnection.Open(lab.Info.ConfigFile, new Dictionary<string, string> { ["postgres.user"] = Role });
        Assert.DoesNotContain(
            await cluster.CheckAsync(Token),
            c => c.Name is "AgentRights" or "ServerSettings" || c is { Name: "ConfigurationFiles", Status: not CheckStatus.Passed });

        // Missing privileges show when a node rejoins from another timeline.
        foreach (var method in new[] { RepairMethod.Rewind, RepairMethod.Clone })
        {
            var failover = new FailoverRequest { Actor = "it@here" };
            var moved = await (await cluster.PrepareAsync(failover, Token)).RunAsync(null, Token);
            Assert.True(moved.Outcome == OperationOutcome.Succeeded, moved.Error);
            await lab.WaitUntilLedAndSoundAsync();
            var node = lab.Config.Nodes.First(n => n.Name != moved.NewPrimary).Name;
            await lab.DivergeAsync(node, asRole);
            var repair = new RepairRequest { Node = node, Method = method, Actor = "it@here" };
            var report = await (await cluster.PrepareAsync(repair, Token)).RunAsync(null, Token);
            Assert.True(report.Outcome == OperationOutcome.Succeeded, report.Error);
            await lab.WaitUntilLedAndSoundAsync();
        }

        // An automatic failover works too.
        var crashed = (await lab.SettledNodesAsync())[0];
        await lab.EndPostmasterAsync(crashed, UnixSignal.Kill);
        Assert.Equal(lab.PortOf(await lab.UntilReplacedAsync(crashed)), await lab.WriteThroughAsync(lab.Info.Poolers[^1].Name));


        // The health check names each privilege that is revoked.
        await lab.AskAsync(
            await lab.PrimaryAsync(),
            $"REVOKE EXECUTE ON FUNCTION pg_read_file(text) FROM {Role}; REVOKE pg_checkpoint FROM {Role}; "
                + $"ALTER ROLE {Role} NOREPLICATION");
        var lacks = Assert.Single(await cluster.CheckAsync(Token), c => c.Name == "AgentRights");
        Assert.Equal(CheckStatus.Failed, lacks.Status);
        Assert.Contains(
            "lacks REPLICATION, pg_checkpoint, EXECUTE ON FUNCTION pg_read_file(text):", lacks.Evidence, StringComparison.Ordinal);
    }

    /// <summary>The SQL block of the manual that creates the role and grants its privileges.</summary>
    private static async Task<string> ReadDocumentedSqlAsync()
    {
        var page = await File.ReadAllTextAsync($"{TestResults.Repository}/docs/how-to/existing.md", Token);
        return Statements().Match(page).Groups["sql"].Value;
    }

    [GeneratedRegex(@"```sql\n(?<sql>CREATE ROLE pgcluster.*?)```", RegexOptions.Singleline)]
    private static partial Regex Statements();
}
