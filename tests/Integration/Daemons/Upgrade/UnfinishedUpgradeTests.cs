using PgCluster.Playground;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.MajorUpgrade;
using PgCluster.Tests.Integration.Together;

namespace PgCluster.Tests.Integration.Daemons.Upgrade;

/// <summary>Version 0.3.0 has upgraded a cluster with backups and managed settings, and its rollback node still has the old data.</summary>
[Trait("Run", "soak")]
[Collection(nameof(ReleasedAgent))]
public sealed class UnfinishedUpgradeTests(Release030 released) : IClassFixture<Release030>
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task The_agents_are_replaced_under_writers_and_complete_the_major_upgrade()
    {
        await using var lab = await MajorLab.StartAsync(releasedAgent: released.Program);
        using var client = lab.StartCommandLineOf(released.Program, "major-upgrade", "start", "--to", "18", "--skip-rehearsal", "--yes");
        var output = await Task.WhenAll(client.StandardOutput.ReadToEndAsync(Token), client.StandardError.ReadToEndAsync(Token));
        await client.WaitForExitAsync(Token);
        Assert.True(client.ExitCode == 0, string.Concat(output));
        await lab.UntilNoRequestAsync();
        var (current, _) = await AgentProgram.PrepareAsync(
            TestAgent.Path, ClusterLab.Account, Path.Combine(lab.Info.Path, "current"), TimeProvider.System, Token);

        await lab.UnderWritersAsync(
            async () =>
            {
                foreach (var node in lab.Names.Reverse())
                {
                    await OperationSteps.ReloadAsync(lab, "agent-" + node, program: current);
                    await OperationSteps.ReloadAsync(lab, "proxy-" + node, program: current);
                }

                await lab.UntilHealthyAsync();
                Assert.Null((await lab.PlanRollbackAsync()).Plan.Refusal);
                await lab.CompleteUpgradeAsync();
            },
            writers: 1);
        await lab.BackUpAsync();
    }
}
