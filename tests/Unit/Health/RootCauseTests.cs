using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Health;

/// <summary>A result is NAME, NAME@NODE, or NAME&lt;CAUSE. It has failed unless it ends with + (passed) or ? (warning).</summary>
public sealed class RootCauseTests
{
    [Theory]
    [InlineData("Clock+ OneLeader OnePrimary ServerRuns@a", "ServerRuns OnePrimary<ServerRuns OneLeader<ServerRuns Clock")]
    [InlineData("StandbyStreams@b Consensus@a ServerRuns@a", "ServerRuns Consensus<ServerRuns StandbyStreams")]
    [InlineData("Successor BackupAge StoreEndpoint? StoreQuorum", "StoreQuorum Successor<StoreQuorum StoreEndpoint<StoreQuorum BackupAge")]
    [InlineData("StandbyStreams? Successor", "Successor StandbyStreams")]
    [InlineData("Successor+ ServerRuns@a", "ServerRuns Successor")]
    public void Consequences_follow_their_cause(string checks, string expected) =>
        Assert.Equal(expected, string.Join(' ', RootCauses.Arrange(Parse(checks)).Select(c => $"{c.Name}<{c.CausedBy}".TrimEnd('<'))));

    [Theory]
    [InlineData("Clock+ BackupAge", "", "backup*", true)]
    [InlineData("Clock+ BackupAge", "clock", "", true)]
    [InlineData("Clock+ BackupAge", "", "Misspelled", false)]
    [InlineData("Clock+", "Backup*", "", false)]
    [InlineData("Clock+", "NodeInService", "", true)]
    [InlineData("StoreQuorum", "NodeInService", "", false)]
    [InlineData("Clock+", "FullPageWrites", "", true)]
    [InlineData("ServerSettings?", "FullPageWrites", "", false)]
    [InlineData("PoolerSettings?", "PoolerActive", "", false)]
    [InlineData("Clock+", "BackupWal", "", false)]
    [InlineData("Clock+", "NoLockFile", "", false)]
    public void A_selection_passes_only_if_its_checks_were_evaluated(string checks, string include, string exclude, bool passes)
    {
        var selected = CheckSelection.Apply(CheckupTests.Sound, Parse(checks), include is "" ? [] : [include], [exclude]);

        Assert.Equal(passes, Checkup.IsSound(selected));
    }

    [Theory]
    [InlineData("NameResolution")]
    [InlineData("StatusListener")]
    [InlineData("PurgeKeepsData")]
    [InlineData("DamagedPages")]
    [InlineData("Collations")]
    [InlineData("FullPageWrites")]
    [InlineData("SlotHorizon")]
    public void A_selected_check_fails_for_a_node_that_has_not_reported_its_facts(string name)
    {
        var view = CheckupTests.Sound.View;
        var silent = view.Nodes[1] with { Postgres = null, Inspection = null, Serving = null };

        var check = Assert.Single(CheckSelection.Apply(CheckupTests.Sound with { View = view with { Nodes = [silent] } }, [], [name], []));

        Assert.Equal((CheckStatus.Failed, silent.Name), (check.Status, check.Node));
    }

    [Fact]
    public void Excluding_every_check_is_an_error() =>
        Assert.Throws<PgClusterException>(() => CheckSelection.Apply(CheckupTests.Sound, Parse("Clock"), [], ["*"]));

    private static PreflightCheck[] Parse(string text) =>
    [
        .. from word in text.Split(' ')
           let parts = word.TrimEnd('+', '?').Split('@')
           let status = word[^1] switch { '+' => CheckStatus.Passed, '?' => CheckStatus.Warning, _ => CheckStatus.Failed }
           select new PreflightCheck(parts[0], status, "") { Node = parts.ElementAtOrDefault(1) },
    ];
}
