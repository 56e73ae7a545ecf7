using System.Text.Json;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Membership;
using PgCluster.Engine.Managers.Patroni;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Configuration;

namespace PgCluster.Tests.Unit.Membership;

public sealed class InitializePlanTests
{
    private static ClusterConfig Config => ConfigTexts.Load(ConfigTexts.ThreeNodes).Config;

    [Fact]
    public void A_healthy_streaming_cluster_is_adopted()
    {
        var plan = Plans.Of(Facts(Primary(), Standby()), new InitializeRequest());

        Assert.Equal(
            ["lock", "recheck", "identity", "lead", "stream"],
            plan.Steps.Select(s => s.Name));
        Assert.Equal([1, 2, 3, 4, 5], plan.Steps.Select(s => s.Number));
        Assert.Equal("identity", plan.Steps.Single(s => s.PointOfNoReturn).Name);
        Assert.Equal(("pg01", "pg01", "initialize"), (plan.From, plan.To, plan.Kind));
        Assert.All(plan.Checks, c => Assert.Equal((c.Name, CheckStatus.Passed), (c.Name, c.Status)));
    }

    [Theory]
    [InlineData("application_name", "walreceiver", "10.0.0.1:5432")]
    [InlineData("another way to the host", "pg02", "primary.example.com:5432")]
    public void A_standby_with_another_name_or_upstream_address_is_reconfigured_before_adoption(
        string what, string streamsAs, string upstream)
    {
        var standby = Standby() with { StreamsAs = streamsAs };
        var primary = With(
            Primary(), s => s with { Standbys = [new ReplicationPeer(streamsAs, "streaming", SyncState.Async, null, null, null)] });
        var plan = Plans.Of(
            Facts(primary, standby with { Server = standby.Server with { UpstreamAddress = upstream } }), new InitializeRequest());

        Assert.Equal("pg02", plan.Steps.Single(s => s.Name == "names").Node);
        Assert.Equal(CheckStatus.Passed, plan.Checks.Single(c => c.Name == "NoCascade").Status);
        Assert.True(plan.Steps.Single(s => s.Name == "names").Number < plan.Steps.Single(s => s.PointOfNoReturn).Number, what);
    }

    public static IEnumerable<ITheoryDataRow> Objections => new TheoryData<string, CheckStatus, InitializeFacts>
    {
        { "StoreQuorum", CheckStatus.Failed, Facts(Primary(), Standby()) with { Store = new StoreHealth(false, 0, []) } },
        {
            "NotInitialized", CheckStatus.Failed,
            Facts(Primary(), Standby()) with { Identity = new ClusterRecord("7001", "demo", DateTimeOffset.UnixEpoch, "me") }
        },
        { "NotInitialized", CheckStatus.Failed, Facts(Primary(), Standby()) with { LastLeader = new LastLeader("pg01", 1, "t") } },
        { "NotInitialized", CheckStatus.Failed, Facts(Primary(), Standby()) with { Leader = new LeaderRecord("pg01", 1, "t") } },
        { "AgentAnswers", CheckStatus.Failed, Facts(Primary(), null) },
        { "AgentVersions", CheckStatus.Warning, Facts(Primary(), Standby() with { AgentVersion = "2" }) },
        { "OnePrimary", CheckStatus.Failed, Facts(Primary(), Primary()) },
        { "OnePrimary", CheckStatus.Failed, Facts(Standby(), Standby()) },
        { "OnePrimary", CheckStatus.Failed, Facts(With(Primary(), s => s with { State = NodeState.Stopped }), Standby()) },
        { "OneSystem", CheckStatus.Failed, Facts(Primary(), With(Standby(), s => s with { SystemIdentifier = "7002" })) },
        { "StandbyStreams", CheckStatus.Failed, Facts(Primary(), With(Standby(), s => s with { State = NodeState.NotStreaming })) },
        { "StandbyStreams", CheckStatus.Failed, Facts(Primary(), With(Standby(), s => s with { State = NodeState.Stopped })) },
        { "StandbyStreams", CheckStatus.Failed, Facts(Primary(), With(Standby(), s => s with { Timeline = 2 })) },
        { "StreamingNames", CheckStatus.Failed, Facts(Primary(), Standby() with { StreamsAs = "walreceiver", VersionNumber = 120020 }) },
        {
            "SynchronousNames", CheckStatus.Failed,
            Facts(With(Primary(), s => s with { SynchronousStandbyNames = "walreceiver" }), Standby() with { StreamsAs = "walreceiver" })
        },
        {
            "SynchronousNames", CheckStatus.Failed,
            Facts(With(Primary(), s => s with { SynchronousStandbyNames = "ANY 2 (pg02, x)" }), Standby())
        },
        {
            "SynchronousNames", CheckStatus.Warning,
            Facts(With(Primary(), s => s with { SynchronousStandbyNames = "ANY 1 (pg02, x)" }), Standby())
        },
        { "TargetSynchronous", CheckStatus.Warning, Facts(With(Primary(), s => s with { SynchronousStandbyNames = "pg02" }), Standby()) },
        { "TargetSynchronous", CheckStatus.Failed, Facts(Primary(), With(Standby(), s => s with { SynchronousStandbyNames = "pg02" })) },
        { "MemberSlots", CheckStatus.Failed, Facts(Primary(), With(Standby(), s => s with { UpstreamSlot = "old" })) },
        { "MemberSlots", CheckStatus.Failed, Facts(WithSlots(Primary(), "pg02") with { MaxReplicationSlots = 1 }, Standby()) },
        { "UndeclaredSlots", CheckStatus.Warning, Facts(WithSlots(Primary(), "barman"), Standby()) },
        {
            "CanBeCopied", CheckStatus.Warning,
            Facts(Primary() with { Server = Primary().Server with { CopyObstacle = "a mount point" } }, Standby())
        },
        { "AgentRights", CheckStatus.Warning, Facts(Primary() with { MissingRights = ["pg_checkpoint"] }, Standby()) },
        { "CanBeRewound", CheckStatus.Warning, Facts(Primary() with { CanBeRewound = false }, Standby()) },
        { "ReplicationLimits", CheckStatus.Failed, Facts(Primary(), Standby() with { MaxWalSenders = 0 }) },
        { "ReplicationLimits", CheckStatus.Warning, Facts(Primary() with { MaxWalSenders = 2 }, Standby()) },
        { "ReplicationLimits", CheckStatus.Warning, Facts(Primary() with { MaxReplicationSlots = 0 }, Standby()) },
        {
            "ReplicationAccess", CheckStatus.Failed,
            Facts(Primary() with { Links = [new SurveyedLink("pg02", "28000 no entry", null)] }, Standby())
        },
        {
            "ReplicationAccess", CheckStatus.Failed,
            Facts(Primary(), Standby() with { Links = [new SurveyedLink("pg01", null, "28P01 wrong password")] })
        },
        { "NoCascade", CheckStatus.Warning, Facts(Primary(), With(Standby(), s => s with { UpstreamAddress = "10.0.0.9:5432" })) },
        { "ServiceLetsGo", CheckStatus.Warning, Facts(Primary() with { Service = "postgresql@16-main.service" }, Standby()) },
        { "ServerCanStart", CheckStatus.Failed, Facts(Primary(), Standby() with { NextStart = new(["no such file"], [], null, null) }) },
        { "ServerCanStart", CheckStatus.Warning, Facts(Primary(), Standby() with { NextStart = null }) },
        { "AgentStartsAtBoot", CheckStatus.Warning, Facts(Primary(), Standby() with { NextStart = new([], [], null, new HostUnits()) }) },
        { "NoOtherManager", CheckStatus.Failed, Facts(Primary() with { ManagerSessions = ["Patroni heartbeat"] }, Standby()) },
        { "NoOtherManager", CheckStatus.Warning, Facts(Primary() with { ManagerPrograms = ["repmgrd"] }, Standby()) },
    };

    [Theory]
    [MemberData(nameof(Objections))]
    internal void Each_finding_has_a_remedy_and_a_failed_check_prevents_adoption(string name, CheckStatus status, InitializeFacts facts)
    {
        var plan = Plans.Of(facts, new InitializeRequest());

        var check = Assert.Single(plan.Checks, c => c.Name == name);
        Assert.Equal(status, check.Status);
        Assert.NotEmpty(check.Remedy);
        Assert.Equal(plan.Checks.Any(c => c.Status == CheckStatus.Failed), plan.Steps.Count == 0);
        Assert.True(status == CheckStatus.Failed || plan.Steps.Count > 0);
    }

    [Fact]
    public void The_remedy_contains_a_valid_standby_list()
    {
        var plan = Plans.Of(
            Facts(With(Primary(), s => s with { SynchronousStandbyNames = "walreceiver" }), Standby() with { StreamsAs = "walreceiver" }),
            new InitializeRequest());

        Assert.Contains(
            "ALTER SYSTEM SET synchronous_standby_names = 'FIRST 1 (\"walreceiver\", \"pg02\")'",
            plan.Checks.Single(c => c.Name == "SynchronousNames").Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void An_empty_node_is_a_warning_and_does_not_prevent_adoption()
    {
        var plan = Plans.Of(
            Facts(Primary() with { Links = [new SurveyedLink("pg02", "connection refused", "connection refused")] }, Empty()),
            new InitializeRequest());

        Assert.NotEmpty(plan.Steps);
        Assert.Equal(CheckStatus.Warning, plan.Checks.Single(c => c.Name == "StandbyStreams").Status);
    }

    [Fact]
    public void A_cascading_standby_is_reported_and_repointed_to_the_primary()
    {
        var third = new SurveyedNode(
            Config.Nodes[1] with { Name = "pg03", Host = "10.0.0.3" },
            With(Standby(), s => s with { UpstreamAddress = "10.0.0.2:5432" }) with { StreamsAs = "pg03" }, "");
        var primary = With(
            Primary(), s => s with { Standbys = [new ReplicationPeer("pg02", "streaming", SyncState.Async, null, null, null)] });
        var facts = Facts(primary, Standby());
        var plan = Plans.Of(facts with { Nodes = [.. facts.Nodes, third] }, new InitializeRequest());

        var check = plan.Checks.Single(c => c.Name == "NoCascade");
        Assert.Equal(CheckStatus.Warning, check.Status);
        Assert.Equal(
            "pg03 streams from 10.0.0.2:5432, not from the primary; after adoption, these nodes stream directly from pg01", check.Evidence);
        Assert.Equal("pg03", plan.Steps.Single(s => s.Name == "names").Node);
    }

    [Fact]
    public void The_plan_names_the_member_slots_that_it_replaces_and_no_others()
    {
        var standby = With(WithSlots(Standby(), "pg01", "barman"), s => s with { UpstreamSlot = "repmgr_slot_2" });
        var facts = Facts(WithSlots(Primary(), "repmgr_slot_2", "barman"), standby);

        Assert.Equal([new FormerSlot("pg01", null), new FormerSlot("repmgr_slot_2", "pg02")], AdoptedSlots.Find(facts));
        Assert.Contains(Plans.Of(facts, new InitializeRequest()).Steps, s => s.Name == "slots");
        Assert.Empty(AdoptedSlots.Find(facts with { Config = Config with { Rejoin = new RejoinConfig { Slots = false } } }));
        Assert.Empty(
            AdoptedSlots.Find(facts with { Config = Config with { Rejoin = new() { ExternalSlots = ["pg01", "repmgr_slot_2"] } } }));
    }

    [Theory]
    [InlineData("17.2", true, true)]
    [InlineData("16.6", true, false)]
    [InlineData("17.2", false, false)]
    public void The_plan_drops_Patronis_copies_of_logical_slots_where_PostgreSQL_replaces_them(string version, bool isKept, bool drops)
    {
        var patroni = PatroniSettings.Parse(JsonElement.Parse("""{"slots": {"cdc": {"type": "logical"}, "gone": {"type": "logical"}}}"""));
        var inherited = InheritedOptions.FromJson(new PatroniFacts("c", new(null, [], false, null), patroni, "1").Options.ToJson())!;
        var facts = Facts(WithLogical(Primary()), WithLogical(Standby())) with
        {
            CopiedSlots = inherited.CopiedSlots!, Config = Config with { Rejoin = new() { LogicalSlots = isKept } },
        };

        Assert.Equal(drops ? ["cdc"] : [], AdoptedSlots.FindCopied(facts));
        Assert.Equal(drops, Plans.Of(facts, new InitializeRequest()).Steps.Any(s => s.Name == "copies"));

        NodeSurvey WithLogical(NodeSurvey survey) => With(survey, s => s with
        {
            ServerVersion = version, Slots = [new("cdc", true, false, false), new("own", true, false, false)],
        });
    }

    [Fact]
    public void A_new_system_identifier_is_adopted_only_on_request()
    {
        var facts = Replacing(Primary(), Standby());
        var plan = Plans.Of(facts, new InitializeRequest { Replace = true });

        Assert.Equal(["lock", "recheck", "identity", "lead", "stream"], plan.Steps.Select(s => s.Name));
        Assert.Equal(("pg01", "replace"), (plan.To, plan.Kind));
        Assert.All(plan.Checks, c => Assert.Equal((c.Name, CheckStatus.Passed), (c.Name, c.Status)));
        Assert.Contains(
            "-Replace", Plans.Of(facts, new InitializeRequest()).Checks.Single(c => c.Status == CheckStatus.Failed).Remedy,
            StringComparison.Ordinal);
        Assert.Equal(
            Reason.InvalidArgument,
            Assert.Throws<PgClusterException>(() => Plans.Of(facts, new InitializeRequest { New = true, Replace = true })).Reason);
    }

    public static IEnumerable<ITheoryDataRow> ObjectionsToReplacement => new TheoryData<string, CheckStatus, InitializeFacts>
    {
        { "StoreQuorum", CheckStatus.Failed, Facts(Primary(), Standby()) with { Store = new StoreHealth(false, 0, []) } },
        { "NewIdentifier", CheckStatus.Failed, Facts(Primary(), Standby()) },
        { "NewIdentifier", CheckStatus.Failed, Facts(Primary(), Standby()) with { Identity = Identity("7001") } },
        { "NoLeader", CheckStatus.Failed, Replacing(Primary(), Empty()) with { Leader = new LeaderRecord("pg02", 3, "t") } },
        { "AgentAnswers", CheckStatus.Failed, Replacing(Primary(), null) },
        { "OnePrimary", CheckStatus.Failed, Replacing(Primary(), Primary()) },
        { "OnePrimary", CheckStatus.Failed, Replacing(Standby(), Standby()) },
        { "OnePrimary", CheckStatus.Failed, Replacing(Primary(), With(Primary(), s => s with { State = NodeState.Stopped })) },
        { "OneSystem", CheckStatus.Failed, Replacing(Primary(), With(Standby(), s => s with { SystemIdentifier = "6001" })) },
        { "OneSystem", CheckStatus.Failed, Replacing(Primary(), With(Empty(), s => s with { Data = DataDirectoryState.Other })) },
        { "ServerCanStart", CheckStatus.Failed, Replacing(Primary() with { NextStart = new(["version 15"], [], null, null) }, Standby()) },
        { "CopiesAllowed", CheckStatus.Warning, Replacing(Primary(), Empty()) with { Suspended = true } },
    };

    [Theory]
    [MemberData(nameof(ObjectionsToReplacement))]
    internal void An_objection_to_a_replacement_is_named_with_a_remedy(string name, CheckStatus status, InitializeFacts facts)
    {
        var plan = Plans.Of(facts, new InitializeRequest { Replace = true });

        var check = Assert.Single(plan.Checks, c => c.Name == name);
        Assert.Equal(status, check.Status);
        Assert.NotEmpty(check.Remedy);
        Assert.Equal(status == CheckStatus.Failed, plan.Steps.Count == 0);
    }

    [Fact]
    public void An_agent_changes_the_identity_that_it_knows_only_for_a_replacement()
    {
        var (known, other) = (Identity("6001"), Identity("7001"));

        Assert.Equal(other, ClusterRecord.InForce(null, other));
        Assert.Equal(known, ClusterRecord.InForce(known, null));
        Assert.Equal(known, ClusterRecord.InForce(known, other));
        Assert.Equal("7001", ClusterRecord.InForce(known, other with { Replaces = "6001" })!.SystemIdentifier);
    }

    private static ClusterRecord Identity(string system) => new(system, "demo", DateTimeOffset.UnixEpoch, "me");

    private static InitializeFacts Replacing(NodeSurvey? first, NodeSurvey? second) =>
        Facts(first, second) with { Identity = Identity("6001"), IdentityRevision = 3, LastLeader = new LastLeader("pg02", 3, "t") };

    private static NodeSurvey Empty() =>
        new() { Server = new PostgresStatus { State = NodeState.Unknown, Data = DataDirectoryState.Empty }, AgentVersion = "1" };

    private static NodeSurvey WithSlots(NodeSurvey survey, params string[] names) =>
        With(survey, s => s with { Slots = [.. names.Select(name => new ReplicationSlot(name, false, false, false))] });

    private static InitializeFacts Facts(NodeSurvey? first, NodeSurvey? second) => new()
    {
        Config = Config,
        Store = new StoreHealth(true, 7, []),
        Nodes = [new SurveyedNode(Config.Nodes[0], first, "silent"), new SurveyedNode(Config.Nodes[1], second, "silent")],
    };

    private static NodeSurvey Primary() => new()
    {
        Server = new PostgresStatus
        {
            State = NodeState.Running,
            Role = NodeRole.Primary,
            Timeline = 1,
            SystemIdentifier = "7001",
            Data = DataDirectoryState.Cluster
        },
        VersionNumber = 150003,
        NextStart = new([], [], null, null),
        StartedAt = DateTimeOffset.UnixEpoch,
        CanBeRewound = true,
        MaxWalSenders = 10,
        MaxReplicationSlots = 10,
        AgentVersion = "1",
    };

    private static NodeSurvey Standby() =>
        With(Primary(), s => s with { Role = NodeRole.Standby, UpstreamAddress = "10.0.0.1:5432" }) with { StreamsAs = "pg02" };

    private static NodeSurvey With(NodeSurvey survey, Func<PostgresStatus, PostgresStatus> change) =>
        survey with { Server = change(survey.Server) };
}
