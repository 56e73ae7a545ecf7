using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Failover;

public sealed class FailoverPlanTests
{
    private static readonly FailoverConfig Options = new();

    [Fact]
    public void The_plan_for_a_healthy_cluster_targets_the_synchronous_standby()
    {
        var plan = Assess(Sound());

        Assert.Null(plan.Refusal);
        Assert.Equal(("pg01", "pg02", false), (plan.From, plan.To, plan.Forced));
        Assert.Equal(
            [
                "lock", "recheck", "prewarm", "wait", "cascade", "checkpoint", "replay", "pause", "stop", "prove", "promote", "repoint",
                "resume", "publish", "follow"
            ],
            plan.Steps.Select(s => s.Name));
        Assert.Equal(["promote"], plan.Steps.Where(s => s.PointOfNoReturn).Select(s => s.Name));
        Assert.Equal("app,pg01", plan.Steps.Single(s => s.Name == "pause").Node);
        Assert.Equal("pg01,pg03", plan.Steps.Single(s => s.Name == "follow").Node);
        Assert.Equal(Enumerable.Range(1, 15), plan.Steps.Select(s => s.Number));
    }

    [Fact]
    public void An_agent_adopts_a_plan_that_differs_only_in_the_cascade()
    {
        var withoutCascade = Assess(Server(Sound(), "pg01", s => s with { SynchronousStandbyNames = "ANY 2 (pg02, pg03)" }));
        var own = Plans.FailoverOf(Sound(), new(), Options);

        Assert.False(own.TryAdopt(withoutCascade with { To = "pg03" }));
        Assert.False(own.TryAdopt(withoutCascade with { Steps = [.. withoutCascade.Steps.Where(s => s.Name != "pause")] }));
        Assert.NotEqual(withoutCascade.Id, own.Plan.Id);
        Assert.True(own.TryAdopt(withoutCascade));
        Assert.Equal(withoutCascade.Id, own.Plan.Id);
    }

    [Theory]
    [InlineData("", "pg03")]
    [InlineData("FIRST 1 (pg02, pg03)", "pg03")]
    [InlineData("ANY 1 (*)", "pg03")]
    // Cascading these standbys would block commits.
    [InlineData("FIRST 2 (pg02, pg03)", "")]
    [InlineData("FIRST 1 (pg03)", "")]
    public void Standbys_cascade_ahead_only_while_no_commit_waits_for_them(string policy, string cascading)
    {
        var plan = Assess(Server(Sound(), "pg01", s => s with { SynchronousStandbyNames = policy }));

        Assert.Equal(cascading, plan.Steps.FirstOrDefault(s => s.Name == "cascade")?.Node ?? "");
    }

    [Fact]
    public void Steps_that_affect_clients_have_an_undo_before_the_point_of_no_return()
    {
        var steps = Assess(Sound()).Steps;

        Assert.All(steps.Where(s => s.Name is "lock" or "pause" or "stop"), s => Assert.NotEmpty(s.Undo));
        Assert.All(steps.SkipWhile(s => !s.PointOfNoReturn), s => Assert.Empty(s.Undo));
    }

    public static IEnumerable<ITheoryDataRow> Refusals => new TheoryData<string, Func<ClusterView, ClusterView>, Reason, string>
    {
        { "no quorum", v => v with { Store = new(HasQuorum: false, 0, []) }, Reason.NoQuorum, "StoreQuorum" },
        {
            "lock held", v => v with { Lock = new StoreLockState("k", 1, new LockHolder("ann@db", "failover to pg03")) }, Reason.LockHeld,
            "ann@db for failover to pg03"
        },
        { "two primaries", v => With(v, "pg02", n => n with { Role = NodeRole.Primary }), Reason.SplitBrain, "pg01, pg02" },
        {
            "key names another", v => v with { PublishedPrimary = new StoreEntry("/master", "127.0.0.1:5502", 1, 1, 1) },
            Reason.PreflightFailed, "etcd lists 127.0.0.1:5502"
        },
        { "an agent is silent", v => Silent(v, "pg03"), Reason.AgentUnreachable, "pg03" },
        {
            "nobody is synchronous",
            v => With(With(v, "pg02", n => n with { SyncState = SyncState.Async }), "pg03", n => n with { SyncState = SyncState.Async }),
            Reason.NoEligibleCandidate, "no synchronous standby"
        },
        { "archiver behind", v => Server(v, "pg01", s => s with { ArchiveBacklog = 17 }), Reason.PreflightFailed, "17 WAL segments" },
        {
            "archiver failing", v => Server(v, "pg01", s => s with { ArchiverFailing = true }), Reason.PreflightFailed,
            "archive_command failed"
        },
        {
            "logical slot", v => Server(v, "pg01", s => s with { Slots = [new ReplicationSlot("sub1", true, true, false)] }),
            Reason.PreflightFailed, "sub1"
        },
        {
            "target sorts otherwise", v => Server(v, "pg02", s => s with { OtherCollations = ["shop"] }), Reason.TargetNotEligible,
            "on pg02 differs from the one recorded for shop"
        },
        {
            "pooler silent", v => Pooler(v, "app", p => p with { State = PoolerState.Unreachable, Evidence = "refused" }),
            Reason.PoolerUnreachable, "app"
        },
        {
            "pooler paused", v => Pooler(v, "app", p => p with { State = PoolerState.Paused }), Reason.PreflightFailed,
            "app is already Paused"
        },
        {
            "pooler elsewhere", v => Pooler(v, "app", p => p with { PointsTo = "127.0.0.1:5502" }), Reason.PreflightFailed,
            "app points to 127.0.0.1:5502"
        },
        { "no proxy", v => v with { Poolers = [.. v.Poolers.Select(p => p with { Proxy = null })] }, Reason.PoolerUnreachable, "no proxy" },
    };

    [Theory]
    [MemberData(nameof(Refusals))]
    internal void A_failed_check_refuses_the_plan_with_its_reason_and_evidence(
        string what, Func<ClusterView, ClusterView> change, Reason reason, string evidence)
    {
        var assessment = Assess(change(Sound()));

        Assert.True(assessment.Refusal is not null, what);
        Assert.Equal(reason, assessment.Refusal!.Reason);
        Assert.Contains(evidence, assessment.Refusal!.Message, StringComparison.Ordinal);
        Assert.Empty(assessment.Steps);
    }

    [Fact]
    public void Blockers_are_named_and_the_policy_decides()
    {
        var view = Sound() with
        {
            Blockers =
            [
                new PauseBlocker
                {
                    Node = "pg01",
                    Pid = 4711,
                    User = "ann",
                    Database = "app",
                    State = "idle in transaction",
                    AgeSeconds = 12.5
                }
            ]
        };

        Assert.Null(Assess(view).Refusal);
        Assert.Null(Assess(view, new FailoverRequest { BlockerPolicy = BlockerPolicy.Terminate }).Refusal);
        var refusal = Assess(view, new FailoverRequest { BlockerPolicy = BlockerPolicy.Abort }).Refusal;
        Assert.Equal(Reason.BlockedBySessions, refusal!.Reason);
        Assert.Contains("pid 4711 of ann in app, idle in transaction, for 12.5 s", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("pg09", Reason.NodeNotFound, "pg09")]
    [InlineData("pg01", Reason.TargetNotEligible, "is already the primary")]
    public void An_unknown_or_ineligible_target_is_refused(string target, Reason reason, string evidence)
    {
        var refusal = Assess(Sound(), new FailoverRequest { Target = target }).Refusal;

        Assert.Equal(reason, refusal!.Reason);
        Assert.Contains(evidence, refusal.Message, StringComparison.Ordinal);
    }

    public static IEnumerable<ITheoryDataRow> Ineligible => new TheoryData<Func<ClusterView, ClusterView>, string>
    {
        { v => With(v, "pg02", n => n with { NoFailover = true }), "no_failover" },
        { v => With(v, "pg02", n => n with { Suspended = "suspended by ann@db: a new disk" }), "suspended by ann@db: a new disk" },
        {
            v => v with
            {
                Nodes = [.. v.Nodes.Select(n => n.Name == "pg02" ? n with { CannotLead = "its software watchdog does not start" } : n)]
            },
            "its software watchdog does not start"
        },
        { v => With(v, "pg02", n => n with { State = NodeState.NotStreaming, SyncState = SyncState.None }), "NotStreaming" },
        { v => With(v, "pg02", n => n with { Upstream = "pg03" }), "(upstream: pg03)" },
        { v => With(v, "pg02", n => n with { LagBytes = 17L << 20 }), "17825792 bytes to replay" },
        { v => Server(v, "pg02", s => s with { ReplayPaused = true }), "paused WAL replay" },
        { v => Server(v, "pg02", s => s with { ApplyDelayMs = 5000 }), "recovery_min_apply_delay of 5000 ms" },
        { v => Server(v, "pg02", s => s with { SystemIdentifier = "2" }), "another cluster" },
    };

    [Theory]
    [MemberData(nameof(Ineligible))]
    internal void An_ineligible_node_is_skipped_with_a_reason(Func<ClusterView, ClusterView> change, string why)
    {
        var plan = Assess(change(With(Sound(), "pg03", n => n with { SyncState = SyncState.Sync })));

        Assert.Equal("pg03", plan.To);
        Assert.Contains(plan.Candidates.Single(c => c.Node == "pg02").Reasons, r => r.Contains(why, StringComparison.Ordinal));
    }

    [Fact]
    public void Ties_are_broken_by_weight_then_failure_domain_then_lag_then_name()
    {
        var equal = With(Sound(), "pg03", n => n with { SyncState = SyncState.Sync });
        Assert.Equal("pg02", Assess(equal).To);
        Assert.Equal("pg03", Assess(With(equal, "pg02", n => n with { LagBytes = 8 << 20 })).To);
        Assert.Equal("pg02", Assess(With(equal, "pg02", n => n with { LagBytes = 8 })).To);
        Assert.Equal("pg03", Assess(With(equal, "pg03", n => n with { Weight = 1, LagBytes = 9 << 20 })).To);

        var near = With(With(equal, "pg01", n => n with { FailureDomain = "a" }), "pg02", n => n with { FailureDomain = "a" });
        Assert.Equal("pg03", Assess(With(near, "pg03", n => n with { LagBytes = 8 << 20 })).To);
        Assert.Equal("pg02", Assess(With(near, "pg02", n => n with { Weight = 1 })).To);
    }

    [Fact]
    public void A_failover_without_a_running_primary_requires_Force()
    {
        Assert.Equal(Reason.ForceRequired, Assess(PrimaryGone()).Refusal!.Reason);
        var forced = Assess(PrimaryGone(), new FailoverRequest { Force = true });
        Assert.Null(forced.Refusal);
        Assert.True(forced.Forced);
        Assert.Equal(
            ["lock", "fence", "recheck", "pause", "promote", "repoint", "resume", "publish", "follow"], forced.Steps.Select(s => s.Name));
        Assert.Equal("pg03", forced.Steps.Single(s => s.Name == "follow").Node);
    }

    [Fact]
    public void A_forced_failover_promotes_the_most_advanced_standby()
    {
        var view = Server(Server(PrimaryGone(), "pg02", s => s with { Lsn = new Lsn(100) }), "pg03", s => s with { Lsn = new Lsn(200) });

        Assert.Equal("pg03", Assess(view, new FailoverRequest { Force = true }).To);
        Assert.Equal("pg02", Assess(With(view, "pg02", n => n with { Timeline = 2 }), new FailoverRequest { Force = true }).To);
    }

    [Fact]
    public void AllowDataLoss_is_required_when_too_few_standbys_report_their_position()
    {
        // FIRST 1 of two: either may be the one that has the last commit, so both have to be asked.
        var view = Silent(PrimaryGone(), "pg03");

        Assert.Equal(Reason.DataLossNotAllowed, Assess(view, new FailoverRequest { Force = true }).Refusal!.Reason);
        Assert.Null(Assess(view, new FailoverRequest { Force = true, AllowDataLoss = true }).Refusal);
        Assert.Equal(Reason.ForceRequired, Assess(view, new FailoverRequest { AllowDataLoss = true }).Refusal!.Reason);
        Assert.Equal(
            Reason.DataLossNotAllowed,
            Assess(PrimaryGone() with { Synchronous = null }, new FailoverRequest { Force = true }).Refusal!.Reason);
    }

    [Theory]
    [InlineData(100, true, null)]
    [InlineData(99, true, null)]
    // It may have the last commit.
    [InlineData(101, true, Reason.DataLossNotAllowed)]
    // Its receive position is unknown.
    [InlineData(99, false, Reason.DataLossNotAllowed)]
    public void An_ineligible_standby_counts_only_if_it_runs_and_is_not_ahead_of_the_target(int received, bool runs, Reason? refusal)
    {
        var view = Server(
            Server(PrimaryGone(), "pg02", s => s with { Lsn = new Lsn(100) }), "pg03", s => s with { Lsn = new Lsn((ulong)received) });
        view = With(view, "pg03", n => n with { NoFailover = true, State = runs ? NodeState.NotStreaming : NodeState.Stopped });

        var assessment = Assess(view, new FailoverRequest { Force = true });

        Assert.Equal("pg02", assessment.To);
        Assert.Equal(refusal, assessment.Refusal?.Reason);
        Assert.Contains(
            "2 of them must report no more WAL than pg02; " + (refusal is null ? "2 did" : "1 did"),
            assessment.Checks.Single(c => c.Name == "EveryCommitVouchedFor").Evidence, StringComparison.Ordinal);
        Assert.Null(Assess(view, new FailoverRequest { Force = true, AllowDataLoss = true }).Refusal);
    }

    [Theory]
    [InlineData(PoolerState.Unreachable)]
    [InlineData(PoolerState.Active)]
    public void A_missing_proxy_does_not_prevent_a_forced_failover(PoolerState state)
    {
        var view = Pooler(PrimaryGone(), "app", p => p with { State = state });

        Assert.Null(Assess(view with { Poolers = [.. view.Poolers.Select(p => p with { Proxy = null })] }, new() { Force = true }).Refusal);
    }

    [Fact]
    public void After_a_restore_of_etcd_a_forced_failover_needs_every_node_or_AllowDataLoss()
    {
        var view = PrimaryGone();
        var restored = view with { Nodes = [.. view.Nodes.Select(n => n with { RecordsAreOutdated = n.Name == "pg03" })] };

        Assert.Null(Assess(view, new FailoverRequest { Force = true }).Refusal);
        Assert.Equal(Reason.DataLossNotAllowed, Assess(restored, new FailoverRequest { Force = true }).Refusal?.Reason);
        Assert.Null(Assess(restored, new FailoverRequest { Force = true, AllowDataLoss = true }).Refusal);
    }

    [Fact]
    public void A_forced_failover_to_a_target_behind_another_standby_requires_AllowDataLoss()
    {
        var view = Server(Server(PrimaryGone(), "pg02", s => s with { Lsn = new Lsn(100) }), "pg03", s => s with { Lsn = new Lsn(200) });

        Assert.Null(Assess(view, new FailoverRequest { Force = true, Target = "pg03" }).Refusal);
        Assert.Equal(Reason.DataLossNotAllowed, Assess(view, new FailoverRequest { Force = true, Target = "pg02" }).Refusal!.Reason);
    }

    [Theory]
    [InlineData("127.0.0.1:5501", true)]
    [InlineData("127.0.0.1:5502", false)]
    [InlineData(null, false)]
    public void A_pooler_without_databases_is_judged_by_the_address_its_proxy_applied(string? applied, bool passes)
    {
        var view = Pooler(Sound(), "app", p => p with { PointsTo = null });
        view = view with
        {
            Poolers = [.. view.Poolers.Select(p => p.Name == "app" ? p with { Proxy = p.Proxy! with { Address = applied } } : p)]
        };

        Assert.Equal(passes, Assess(view).Refusal is null);
    }

    [Fact]
    public void A_forced_failover_is_refused_while_the_old_primary_responds()
    {
        var refusal = Assess(
            PrimaryGone() with { PublishedPrimaryAnswers = true }, new FailoverRequest { Force = true, AllowDataLoss = true }).Refusal;

        Assert.Equal(Reason.OldPrimaryStillRunning, refusal!.Reason);
    }

    [Fact]
    public void An_old_primary_that_answers_as_a_standby_does_not_prevent_a_forced_failover()
    {
        var view = PrimaryGone();
        var standby = new PostgresStatus { Role = NodeRole.Standby, State = NodeState.NotStreaming };
        view = view with { Nodes = [.. view.Nodes.Select(n => n.Name == "pg01" ? n with { Postgres = standby } : n)] };

        Assert.Null(Assess(view with { PublishedPrimaryAnswers = true }, new() { Force = true, AllowDataLoss = true }).Refusal);
    }

    [Fact]
    public void Force_tolerates_an_unreachable_node_other_than_the_target()
    {
        Assert.Null(Assess(Silent(Sound(), "pg03"), new FailoverRequest { Force = true }).Refusal);
        Assert.NotNull(Assess(Silent(Sound(), "pg02"), new FailoverRequest { Target = "pg02", Force = true }).Refusal);
    }

    [Fact]
    public void A_node_out_of_service_may_be_switched_off_with_its_pooler()
    {
        var off = With(
            Silent(Sound(), "pg03"), "pg03", n => n with { Suspended = "drained by agent of pg03: its agent was asked to stop" });
        off = Pooler(off, "app", p => p with { Node = "pg03", State = PoolerState.Unreachable, Evidence = "refused" });
        off = off with { Poolers = [.. off.Poolers.Select(p => p.Name == "app" ? p with { Proxy = null } : p)] };

        var plan = Assess(off);

        Assert.Null(plan.Refusal);
        Assert.Equal("pg02", plan.To);
        Assert.DoesNotContain("pg03", string.Join(',', plan.Steps.Select(s => s.Node)), StringComparison.Ordinal);
        Assert.Equal(
            ["the agent of pg03, drained by agent of pg03: its agent was asked to stop, does not respond: connection refused",
                "pooler app on pg03, drained by agent of pg03: its agent was asked to stop, does not respond: refused"],
            plan.Checks.Where(c => c.Name is "AgentAnswers" or "PoolerAnswers")
                .Select(c => c.Status == CheckStatus.Warning ? c.Evidence : ""));

        // A pooler on another host may still have clients.
        Assert.Equal(Reason.PoolerUnreachable, Assess(Pooler(off, "app", p => p with { Node = null })).Refusal!.Reason);
        Assert.NotNull(Assess(off, new FailoverRequest { Target = "pg03" }).Refusal);
    }

    [Fact]
    public void A_reachable_node_out_of_service_is_repointed_but_not_cascaded()
    {
        var plan = Assess(With(Sound(), "pg03", n => n with { Suspended = "drained by agent of pg03: its agent was asked to stop" }));

        Assert.DoesNotContain(plan.Steps, s => s.Name == "cascade");
        Assert.Equal("pg01,pg03", plan.Steps.Single(s => s.Name == "follow").Node);
    }

    [Theory]
    [InlineData("app.ini, line 3: a TAB", null)]
    [InlineData(null, "no answer to RELOAD")]
    public void A_pooler_that_cannot_be_repointed_prevents_an_unforced_failover(string? mistake, string? error)
    {
        var sound = Sound();
        var view = sound with
        {
            Poolers =
                [.. sound.Poolers.Select(p => p.Name == "app" ? p with { Proxy = p.Proxy! with { Mistake = mistake, Error = error } } : p)]
        };

        var refusal = Assess(view).Refusal!;

        Assert.Equal(Reason.InvalidConfiguration, refusal.Reason);
        Assert.Contains($"pooler app cannot be repointed to a new primary: {mistake ?? error}", refusal.Message, StringComparison.Ordinal);
        Assert.Null(Assess(view, new FailoverRequest { Force = true }).Refusal);
    }

    [Fact]
    public void A_pooler_that_cannot_be_paused_prevents_a_failover_unless_Force_skips_its_pause()
    {
        var view = Pooler(Sound(), "app", p => p with { Obstacle = "a client replicates" });

        Assert.Contains("pooler app cannot be paused: a client replicates", Assess(view).Refusal!.Message, StringComparison.Ordinal);
        var forced = Assess(view, new FailoverRequest { Force = true });
        Assert.Null(forced.Refusal);
        Assert.Equal(
            ("pg01", "app,pg01"), (forced.Steps.Single(s => s.Name == "pause").Node, forced.Steps.Single(s => s.Name == "repoint").Node));
    }

    [Fact]
    public void A_pooler_that_is_shutting_down_is_skipped_with_a_warning()
    {
        var assessment = Assess(
            Pooler(Sound(), "app", p => p with { State = PoolerState.Unreachable, ShutsDown = true, Evidence = "it shuts down" }));

        Assert.Null(assessment.Refusal);
        Assert.All(assessment.Steps, s => Assert.DoesNotContain("app", s.Node, StringComparison.Ordinal));
        Assert.Contains(
            assessment.Checks,
            c => c is { Status: CheckStatus.Warning }
                && c.Evidence.Contains("app will not be paused: it shuts down", StringComparison.Ordinal));
    }

    [Fact]
    public void A_pooler_paused_by_the_caller_who_holds_the_lock_is_only_repointed()
    {
        var view = Pooler(Sound(), "pg01", p => p with { State = PoolerState.Paused }) with
        {
            Lock = new StoreLockState("/master/1", 1, new LockHolder("", ""))
        };
        var assessment = Assess(view, new FailoverRequest { HeldLockKey = "/master/1" });

        Assert.Null(assessment.Refusal);
        Assert.Equal("app", assessment.Steps.Single(s => s.Name == "pause").Node);
        Assert.Equal("app", assessment.Steps.Single(s => s.Name == "resume").Node);
        Assert.Equal("app,pg01", assessment.Steps.Single(s => s.Name == "repoint").Node);
    }

    [Fact]
    public void A_failover_after_a_database_move_skips_the_redirected_poolers()
    {
        var view = Pooler(Sound(), "app", p => p with { PointsTo = "db.new:5432", State = PoolerState.Unreachable });
        var redirect = new Redirect(Guid.NewGuid(), RedirectState.Active, "db.new", 5432, "orders", "orders");
        Assert.NotNull(Assess(view).Refusal);

        var plan = Assess(view with { Redirect = redirect });

        Assert.Null(plan.Refusal);
        Assert.Equal(
            ["lock", "recheck", "prewarm", "cascade", "checkpoint", "replay", "stop", "prove", "promote", "publish", "follow"],
            plan.Steps.Select(s => s.Name));
        var check = Assert.Single(plan.Checks, c => c.Name == "ClientsElsewhere");
        Assert.Equal(CheckStatus.Warning, check.Status);
        Assert.Contains(
            $"{redirect.RunId} has moved the clients of orders to db.new:5432/orders", check.Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_pending_redirect_is_a_warning_and_the_poolers_are_still_paused()
    {
        var view = Sound() with { Redirect = new Redirect(Guid.NewGuid(), RedirectState.Pending, "db.new", 5432, "orders", "orders") };

        var plan = Assess(view);

        Assert.Equal("app,pg01", plan.Steps.Single(s => s.Name == "pause").Node);
        Assert.Equal(CheckStatus.Warning, Assert.Single(plan.Checks, c => c.Name == "SwitchoverPending").Status);
    }

    private static OperationPlan Assess(ClusterView view, FailoverRequest? request = null) =>
        Plans.Of(view, request ?? new FailoverRequest(), Options);

    /// <summary>pg01 is the primary, pg02 its synchronous standby, and pg03 a potential one. The poolers are app and pg01.</summary>
    private static ClusterView Sound()
    {
        var lsn = new Lsn(0x3000028);
        NodeObservation Node(string name, int port, NodeRole role, SyncState sync) => new(
            new ClusterNode
            {
                Cluster = "test", Name = name, Host = "127.0.0.1", Port = port, Role = role, SyncState = sync, State = NodeState.Running,
                Timeline = 1,
                Lsn = lsn.ToString(), LagBytes = role == NodeRole.Standby ? 0 : null, Upstream = role == NodeRole.Standby ? "pg01" : null,
            },
            new PostgresStatus
            {
                State = NodeState.Running, Role = role, Timeline = 1, Lsn = lsn, SystemIdentifier = "1",
                SynchronousStandbyNames = role == NodeRole.Primary ? "FIRST 1 (pg02, pg03)" : "",
            });
        PoolerObservation Pooler(string name) => new(
            new PoolerInfo
            {
                Cluster = "test",
                Name = name,
                Host = "127.0.0.1",
                Port = 6432,
                State = PoolerState.Active,
                PointsTo = "127.0.0.1:5501",
                PoolMode = "transaction"
            },
            new ProxyReport(name, 1, "127.0.0.1:5501", null, "0.1.0"), true);
        return new ClusterView
        {
            Manager = NativeManager.Instance,
            Cluster = "test",
            Store = new StoreHealth(true, 10, [new StoreEndpointHealth("http://127.0.0.1:2379", true, true, "3.4", "")]),
            PublishedPrimary = new StoreEntry("/master", "127.0.0.1:5501", 1, 1, 1),
            Synchronous = SynchronousPolicyRecord.Parse("pg01", 1, "FIRST 1 (pg02, pg03)"),
            Nodes =
            [
                Node("pg01", 5501, NodeRole.Primary, SyncState.None), Node("pg02", 5502, NodeRole.Standby, SyncState.Sync),
                Node("pg03", 5503, NodeRole.Standby, SyncState.Potential)
            ],
            Poolers = [Pooler("app"), Pooler("pg01")],
        };
    }

    private static ClusterView PrimaryGone()
    {
        var view = Silent(Sound(), "pg01");
        foreach (var name in (string[])["pg02", "pg03"])
        {
            view = With(
                view, name, n => n with { State = NodeState.NotStreaming, SyncState = SyncState.None, Upstream = null, LagBytes = null });
        }

        return view;
    }

    /// <summary>Changes a node, and gives its server the same role and state.</summary>
    private static ClusterView With(ClusterView view, string name, Func<ClusterNode, ClusterNode> change) => view with
    {
        Nodes = [.. view.Nodes.Select(n => n.Name == name
            ? n with
            {
                Node = change(n.Node),
                Postgres = n.Postgres is null ? null : n.Postgres with { Role = change(n.Node).Role, State = change(n.Node).State }
            }
            : n)],
    };

    private static ClusterView Server(ClusterView view, string name, Func<PostgresStatus, PostgresStatus> change) => view with
    {
        Nodes = [.. view.Nodes.Select(n => n.Name == name ? n with { Postgres = change(n.Postgres!) } : n)],
    };

    private static ClusterView Silent(ClusterView view, string name) => view with
    {
        Nodes = [.. view.Nodes.Select(n => n.Name == name
            ? new NodeObservation(
                n.Node with
                {
                    Role = NodeRole.Unknown,
                    State = NodeState.Unreachable,
                    SyncState = SyncState.None,
                    Evidence = "connection refused"
                },
                null)
            : n)],
    };

    private static ClusterView Pooler(ClusterView view, string name, Func<PoolerInfo, PoolerInfo> change) => view with
    {
        Poolers = [.. view.Poolers.Select(p => p.Name == name ? p with { Pooler = change(p.Pooler) } : p)],
    };
}
