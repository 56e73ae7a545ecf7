using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Commands;

public sealed class CompleterTests
{
    [Theory]
    [InlineData("fail", "failover")]
    [InlineData("node re", "remove resume restart repair")]
    [InlineData("--json -c nodes poo", "poolers")]
    [InlineData("failover --dry", "--dry-run")]
    [InlineData("failover --force --blocker-policy ", "Wait Abort Terminate")]
    [InlineData("repair --method=re", "Rewind")]
    [InlineData("repair --method = re", "Rewind")]
    [InlineData("logs --source =", "Agent Postgres")]
    [InlineData("switchover new --so", "--source")]
    [InlineData("nodes --c", "--config-file")]
    [InlineData("nodes --failover-pause-t", "--failover-pause-timeout")]
    [InlineData("completion ", "bash zsh fish")]
    [InlineData("completion bash ", "")]
    [InlineData("report ", "")]
    [InlineData("maintenance -- ssh --dry", "")]
    [InlineData("-c /nowhere/cluster.toml repair ", "")]
    public void The_final_argument_is_completed(string line, string expected) =>
        Assert.Equal(expected, string.Join(' ', Completer.Complete(line.Split(' '))));

    [Fact]
    public void An_empty_command_line_has_no_completions() => Assert.Empty(Completer.Complete([]));
}
