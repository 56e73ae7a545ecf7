using Microsoft.Extensions.Logging;
using PgCluster.Agent.Daemons;
using PgCluster.Agent.Hosting;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Unit.Hosting;

public sealed class JournalTests
{
    private static readonly ClusterConfig Config = new() { Name = "shop" };

    [Theory]
    [InlineData(null, true, "Json")]
    [InlineData("", false, "Text")]
    [InlineData("text", true, "Text")]
    [InlineData("JSON", false, "Json")]
    public void The_format_defaults_to_JSON_when_output_is_redirected(string? chosen, bool isRedirected, string format) =>
        Assert.Equal(format, LogFormats.Choose(chosen, isRedirected).ToString());

    [Fact]
    public void An_unknown_format_is_refused() => Assert.Throws<PgClusterException>(() => LogFormats.Choose("plain", true));

    [Theory]
    [InlineData("8:4711", "socket:[4711]", true)]
    [InlineData("8:4711", "socket:[4712]", false)]
    [InlineData("8:4711", "pipe:[4711]", false)]
    [InlineData("4711", "socket:[4711]", false)]
    public void An_inherited_variable_does_not_make_standard_error_the_journal(string variable, string descriptor, bool isJournal) =>
        Assert.Equal(isJournal, Journal.IsStream(variable, descriptor));

    [Fact]
    public void Every_line_of_an_entry_has_its_priority() =>
        Assert.Equal("<4>one\n<4><0>two\n", Journal.Lines(LogLevel.Warning, "one\r\n\n<0>two\n"));

    [Theory]
    [InlineData(NodeState.Running, 1.26, "Standby of 10.0.0.11:5432, lag 1.3 s")]
    [InlineData(NodeState.NotStreaming, null, "Standby, not streaming, lag unknown")]
    [InlineData(NodeState.Crashed, null, "PostgreSQL: Crashed")]
    public void The_status_line_has_role_and_lag(NodeState state, double? lag, string line)
    {
        var server =
            new PostgresStatus { State = state, Role = NodeRole.Standby, UpstreamAddress = "10.0.0.11:5432", ReplayLagSeconds = lag };

        Assert.Equal(line, StatusLine.Of(server, Config, isSuspended: false, storeAnswers: true));
        Assert.Equal(
            line + "; out of service; etcd is not responding", StatusLine.Of(server, Config, isSuspended: true, storeAnswers: false));
    }
}
