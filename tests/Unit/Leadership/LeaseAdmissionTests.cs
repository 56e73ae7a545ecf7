using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Tests.Unit.Leadership;

/// <summary>Each row changes some facts of a request that is admitted, and gives the outcome for each claim.</summary>
public sealed class LeaseAdmissionTests
{
    [Theory]
    [InlineData("", "Resumption Election Transfer Force")]
    [InlineData("released", "")]
    [InlineData("foreign", "")]
    [InlineData("restored", "")]
    [InlineData("no-watchdog", "")]
    [InlineData("stepping-down", "")]
    [InlineData("hung unproven_stop data_loss", "")]
    [InlineData("stopped", "Resumption")]
    [InlineData("suspended", "Resumption Transfer Force")]
    [InlineData("abandoned", "Resumption Election")]
    [InlineData("leader", "")]
    [InlineData("leader silent", "Election")]
    [InlineData("leader unproven_stop data_loss", "")]
    [InlineData("same-timeline", "Election Transfer Force")]
    [InlineData("promised unproven_stop data_loss", "Transfer")]
    [InlineData("seen unproven_stop data_loss", "Transfer")]
    [InlineData("unguarded data_loss", "Resumption Transfer")]
    [InlineData("unguarded unproven_stop", "Resumption Transfer Force")]
    [InlineData("lacks-wal unproven_stop", "")]
    [InlineData("lacks-wal data_loss", "Force")]
    [InlineData("lacks-wal unguarded old-client", "Force")]
    public void Only_these_claims_are_admitted(string facts, string admitted) => Assert.Equal(
        admitted, string.Join(' ', Enum.GetValues<LeaseClaim>().Where(claim => Decide(claim, facts.Split(' ')).Refusal is null)));

    [Fact]
    public void A_refusal_has_no_conditions_with_which_the_lease_could_be_written() =>
        Assert.Equal(
            Reason.OldPrimaryStillRunning, Assert.Throws<PgClusterException>(Decide(LeaseClaim.Force, ["seen"]).GetConditions).Reason);

    [Theory]
    [InlineData(false, StoreKeys.LeaderHeartbeat)]
    [InlineData(true, "/lock")]
    public void The_transaction_requires_the_facts_to_be_unchanged(bool isForced, string key) => Assert.Equal(
        [StoreKeys.Leader, StoreKeys.LastLeader, StoreKeys.Operation, StoreKeys.Synchronous, StoreKeys.Cluster, StoreKeys.Upgrade, key],
        Decide(isForced ? LeaseClaim.Force : LeaseClaim.Election, []).GetConditions().Select(condition => condition.Key));

    private static LeaseAdmission Decide(LeaseClaim claim, string[] facts)
    {
        var leader = Has("leader") || claim == LeaseClaim.Transfer ? new LeaderRecord("pg01", 1, "t", Has("leader") ? null : "op") : null;
        var decision = new OperationDecision("op", Has("abandoned") ? DecisionState.Abandoned : DecisionState.Running, "pg01", "pg02");
        (string Key, string? Value)[] keys =
        [
            (StoreKeys.Leader, leader?.ToJson()),
            (StoreKeys.LastLeader, new LastLeader("pg01", 1, "t", Unguarded: Has("unguarded")).ToJson()),
            (StoreKeys.Operation, (decision with { Waivers = Has("old-client") ? null : facts }).ToJson()),
            (StoreKeys.Cluster, new ClusterRecord(Has("foreign") ? "8" : "7", "c", default, "").ToJson()),
            (StoreKeys.Restore, Has("restored") ? new RestoreRecord("r", "pg01", 5, "7", "7").ToJson() : null),
            (StoreKeys.Released, Text("released")),
            (StoreKeys.Suspended, Text("suspended")),
        ];
        var server = new PostgresStatus
        {
            Role = NodeRole.Standby,
            State = Has("stopped") ? NodeState.Stopped : NodeState.NotStreaming,
            Timeline = Has("same-timeline") ? 1 : 2,
            SystemIdentifier = "7",
        };
        StoreEntry[] entries = [.. keys.Where(k => k.Value is not null).Select(k => new StoreEntry(k.Key, k.Value!, 1, 1, 1))];
        return LeaseAdmission.Decide(new("pg02", claim, server, new(new("/master"), new(entries, null)))
        {
            Operation = claim is LeaseClaim.Transfer or LeaseClaim.Force ? ("op", new StoreCondition.CreateRevisionIs("/lock", 1)) : null,
            WatchdogFault = Text("no-watchdog"),
            CannotLead = Text("hung"),
            IsSteppingDown = Has("stepping-down"),
            LeaderIsSilent = Has("silent"),
            IsPromised = Has("promised"),
            LastLeaderSighting = Text("seen"),
            MissingWal = Text("lacks-wal"),
        });

        bool Has(string fact) => facts.Contains(fact);

        string? Text(string fact) => Has(fact) ? fact : null;
    }
}
