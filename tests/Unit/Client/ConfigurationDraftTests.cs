using PgCluster.Client;
using PgCluster.Tests.Unit.Configuration;

namespace PgCluster.Tests.Unit.Client;

public sealed class ConfigurationDraftTests
{
    [Theory]
    [InlineData(3, null, null, SynchronousMode.Availability)]
    [InlineData(2, null, null, SynchronousMode.Availability)]
    [InlineData(1, null, null, SynchronousMode.Manual)]
    [InlineData(3, "synchronous.mode", "manual", SynchronousMode.Manual)]
    [InlineData(3, "cluster.manager", "pacemaker", SynchronousMode.Manual)]
    public void A_new_configuration_uses_quorum_commit_where_possible(int nodes, string? option, string? value, SynchronousMode expected)
    {
        var draft = new ConfigurationDraft
        {
            Name = "shop",
            Nodes = [.. Enumerable.Range(1, nodes).Select(i => $"pg0{i}=127.0.0.{i}")],
            AgentPort = 8432,
            HttpPort = 8433,
        };

        var toml = draft.Compose(option is null ? [] : new Dictionary<string, string> { [option] = value! });

        Assert.Equal(expected, ConfigTexts.Load(toml).Config.Synchronous.Mode);
    }
}
