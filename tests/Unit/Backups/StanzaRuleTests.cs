using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Unit.Backups;

public sealed class StanzaRuleTests
{
    [Theory]
    [InlineData("7", "7", "8", "15.4", true)]
    [InlineData("7", null, "8", "15.4", false)]
    [InlineData("7", "6", "8", "15.4", false)]
    [InlineData("7", "7", "9", "15.4", false)]
    [InlineData("7", "7", "8", "14.9", false)]
    [InlineData("7", "7", "8", "13.1", false)]
    [InlineData("7", "7", "8", null, false)]
    [InlineData(null, null, "8", "15.4", false)]
    public void Only_the_recorded_successor_with_a_later_version_upgrades_a_stanza(
        string? stanza, string? replaces, string server, string? version, bool upgrades) => Assert.Equal(upgrades, StanzaRule.MayUpgrade(
            new(stanza, [], [], []) { MajorVersion = 14 }, new("8", "shop", Archives.Epoch, "me") { Replaces = replaces },
            new() { State = NodeState.Running, SystemIdentifier = server, ServerVersion = version }));
}
