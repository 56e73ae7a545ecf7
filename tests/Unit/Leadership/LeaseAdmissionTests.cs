using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Leadership;

/// <summary>
/// pg02 requests the leader lease. Without any fact, pg01 was the last leader, and nothing prevents the request. Each word of a row changes
/// one fact: <see cref="AgentWith"/> has those of the agent, Decide those of the server and the votes, and Entries those in etcd.
/// </summary>
public sealed class LeaseAdmissionTests
{
    private static readonly StoreEntry Heartbeat = new(StoreKeys.LeaderHeartbeat, "beat", 1, 1, 1);

    [Theory]
    [InlineData("", "Resumption Election Transfer Force")]
    [InlineData("was-leader promised unguarded", "Resumption Election Transfer Force Completion")]
    [InlineData("was-leader has-served", "Resumption Election Transfer Force")]
    [InlineData("was-leader own-key", "Resumption Election Force Completion")]
    [InlineData("was-leader stopped", "Resumption")]
    [InlineData("released", "")]
    [InlineData("upgrade-hold", "")]
    [InlineData("foreign", "")]
    [InlineData("restored", "")]
    [InlineData("no-watchdog", "")]
    [InlineData("stepping-down", "")]
    [InlineData("hung unproven_stop data_loss", "")]
    [InlineData("suspended", "Resumption Transfer Force")]
    [InlineData("out-of-service", "Resumption Transfer Force")]
    [InlineData("remote-site same-timeline old-client", "")]
    [InlineData("remote-site same-timeline site-named", "Transfer Force")]
    [InlineData("remote-site", "Resumption")]
    [InlineData("was-leader silent-site", "Transfer Force")]
    [InlineData("silent-site primary running", "Resumption")]
    [InlineData("silent-site primary stopped", "")]
    [InlineData("silent-site running", "Transfer Force")]
    [InlineData("silent-site other-site-lost", "Resumption Election Transfer Force")]
    [InlineData("was-leader own-site-lost", "Transfer Force")]
    [InlineData("own-site-lost primary running", "")]
    [InlineData("was-leader replaced-etcd", "")]
    [InlineData("abandoned", "Resumption Election")]
    [InlineData("other-operation", "Resumption Election")]
    [InlineData("other-target", "Resumption Election")]
    [InlineData("no-operation", "Resumption Election")]
    [InlineData("leader", "")]
    [InlineData("leader silent", "Election")]
    [InlineData("leader no-heartbeat", "")]
    [InlineData("leader unproven_stop data_loss", "")]
    [InlineData("same-timeline", "Election Transfer Force")]
    [InlineData("promised unproven_stop data_loss", "Transfer")]
    [InlineData("promised running", "Resumption Transfer")]
    [InlineData("promised left", "Resumption Transfer")]
    [InlineData("seen unproven_stop data_loss", "Transfer")]
    [InlineData("replaced-primary", "Transfer")]
    [InlineData("unguarded data_loss", "Resumption Transfer")]
    [InlineData("unguarded unproven_stop", "Resumption Transfer Force")]
    [InlineData("lacks-wal unproven_stop", "")]
    [InlineData("lacks-wal data_loss", "Force")]
    [InlineData("lacks-wal unguarded old-client", "Force")]
    [InlineData("checkpoint-missing data_loss", "Resumption Election Force")]
    [InlineData("checkpoint-missing old-leader", "Resumption Election Transfer Force")]
    [InlineData("no-findings data_loss", "Resumption Transfer")]
    [InlineData("was-leader lacks-wal", "")]
    [InlineData("was-leader no-findings", "Resumption Transfer")]
    [InlineData("no-findings primary stopped", "")]
    [InlineData("no-findings primary running", "Resumption")]
    public void Only_these_claims_are_admitted(string facts, string admitted) => Assert.Equal(
        admitted, string.Join(' ', Enum.GetValues<LeaseClaim>().Where(claim => Decide(claim, facts.Split(' ')).Refusal is null)));

    [Fact]
    public void Votes_are_collected_only_if_nothing_else_prevents_the_admission()
    {
        Assert.True(Decide(LeaseClaim.Force, "no-findings").AwaitsFindings);
        Assert.False(Decide(LeaseClaim.Force, "no-findings", "promised").AwaitsFindings);
    }

    [Fact]
    public void A_refusal_has_no_conditions_with_which_the_lease_could_be_written() => Assert.Equal(
        Reason.OldPrimaryStillRunning, Assert.Throws<PgClusterException>(Decide(LeaseClaim.Force, "seen").GetConditions).Reason);

    [Theory]
    [InlineData("released")]
    [InlineData("upgrade-hold")]
    [InlineData("foreign")]
    [InlineData("restored")]
    [InlineData("suspended")]
    [InlineData("out-of-service")]
    [InlineData("leader")]
    [InlineData("unguarded")]
    [InlineData("abandoned")]
    [InlineData("own-site-lost")]
    public void A_write_that_would_refuse_an_admitted_claim_fails_its_transaction(string fact)
    {
        var refusedByFact = Enum.GetValues<LeaseClaim>()
            .Where(claim => Decide(claim).Refusal is null && Decide(claim, fact).Refusal is not null);

        Assert.All(refusedByFact, claim =>
        {
            // The transaction must have a condition on the key that the fact changes.
            var changedKey = Entries(claim, [fact]).Except(Entries(claim, [])).Single().Key;
            Assert.Contains(changedKey, KeysOf(claim));
        });
    }

    [Fact]
    public void An_election_requires_that_no_heartbeat_follows_and_an_operation_requires_its_lock()
    {
        Assert.Contains(StoreKeys.LeaderHeartbeat, KeysOf(LeaseClaim.Election));
        Assert.DoesNotContain(StoreKeys.LeaderHeartbeat, KeysOf(LeaseClaim.Transfer));
        Assert.Contains("/lock", KeysOf(LeaseClaim.Transfer));
    }

    [Fact]
    public void A_leader_key_that_has_expired_since_the_read_must_be_absent() => Assert.Equal(
        [new StoreCondition.Absent(StoreKeys.Leader)],
        Decide(LeaseClaim.Election, "leader", "silent", "expired").GetConditions()
            .Except(Decide(LeaseClaim.Election, "leader", "silent").GetConditions()));

    internal static AgentFacts AgentWith(string[] facts) => new()
    {
        WatchdogFault = Text(facts, "no-watchdog"),
        IsSteppingDown = facts.Contains("stepping-down"),
        ExpiredHeartbeat = facts.Contains("silent") ? Heartbeat : null,
        IsPromised = facts.Contains("promised"),
        RecordsAreOutdated = false,
        Site = "b",
        IsRemote = facts.Contains("remote-site"),
        SilentSite = Text(facts, "silent-site"),
        IsStoreReplaced = facts.Contains("replaced-etcd"),
        ReplacedPrimary = Text(facts, "replaced-primary"),
    };

    /// <summary>The fact's own name if it applies, as the text of a reason or the value of a key; otherwise null.</summary>
    private static string? Text(string[] facts, string fact) => facts.Contains(fact) ? fact : null;

    private static IEnumerable<string> KeysOf(LeaseClaim claim) => Decide(claim).GetConditions().Select(condition => condition.Key);

    private static LeaseAdmission Decide(LeaseClaim claim, params string[] facts)
    {
        var server = new PostgresStatus
        {
            Role = facts.Contains("primary") ? NodeRole.Primary : NodeRole.Standby,
            State = facts.Contains("stopped") ? NodeState.Stopped : NodeState.NotStreaming,
            PostmasterPid = facts.Contains("running") ? 1 : 0,
            Timeline = facts.Contains("same-timeline") ? 1 : 2,
            ReplayLsn = new(facts.Contains("checkpoint-missing") ? 100UL : 101),
            SystemIdentifier = "7",
        };
        var request = new LeaseRequest("pg02", claim, server, new(new("/master"), new(Entries(claim, facts), null)))
        {
            Operation = claim is LeaseClaim.Transfer or LeaseClaim.Force ? ("op", new StoreCondition.CreateRevisionIs("/lock", 1)) : null,
            LeaderKeyHasExpired = facts.Contains("expired"),
            Findings = facts.Contains("no-findings") ? null : new(Text(facts, "lacks-wal"), Text(facts, "hung"), Text(facts, "seen")),
        };
        return new(request, AgentWith(facts));
    }

    private static StoreEntry[] Entries(LeaseClaim claim, string[] facts)
    {
        var leader = claim switch
        {
            _ when Has("leader") || Has("own-key") => new LeaderRecord(Has("leader") ? "pg01" : "pg02", 1, "t"),
            LeaseClaim.Transfer => new("pg01", 1, "t", "op") { Checkpoint = Has("old-leader") ? null : new(100) },
            _ => null,
        };
        var last = new LastLeader(Has("was-leader") ? "pg02" : "pg01", 1, "t", Left: Text(facts, "left"), Unguarded: Has("unguarded"));
        var decision = new OperationDecision(
            Text(facts, "other-operation") ?? "op", Has("abandoned") ? DecisionState.Abandoned : DecisionState.Running, "pg01",
            Text(facts, "other-target") ?? "pg02")
        {
            Site = Has("site-named") ? "b" : null,
            Waivers = Has("old-client") ? null : [.. facts.Intersect([Waiver.DataLoss, Waiver.UnprovenStop])],
        };
        var upgrade = new UpgradeRecord("u", UpgradePhases.Begun, 15, 18, "7", "pg01", "t") { Hold = Has("upgrade-hold") ? 5 : null };
        (string Key, string? Value)[] keys =
        [
            (StoreKeys.Leader, leader?.ToJson()),
            (StoreKeys.LeaderHeartbeat, Has("no-heartbeat") ? null : Heartbeat.Value),
            (StoreKeys.LastLeader, (last with { Flushed = Has("has-served") ? new(50) : null }).ToJson()),
            (StoreKeys.Operation, Has("no-operation") ? null : decision.ToJson()),
            (StoreKeys.Cluster, new ClusterRecord(Has("foreign") ? "8" : "7", "c", default, "").ToJson()),
            (StoreKeys.Restore, Has("restored") ? new RestoreRecord("r", "pg01", 5, "7", "7").ToJson() : null),
            (StoreKeys.Upgrade, upgrade.ToJson()),
            (StoreKeys.Released, Text(facts, "released")),
            (StoreKeys.LostSite, Has("own-site-lost") ? "b" : Has("other-site-lost") ? "main" : null),
            (StoreKeys.Suspended, Text(facts, "suspended")),
            (StoreKeys.SuspendedNodes + "pg02", Text(facts, "out-of-service")),
        ];
        return [.. keys.Where(k => k.Value is not null).Select(k => new StoreEntry(k.Key, k.Value!, 1, 1, 1))];

        bool Has(string fact) => facts.Contains(fact);
    }
}
