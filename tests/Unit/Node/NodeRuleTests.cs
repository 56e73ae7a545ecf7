using System.Globalization;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Node;

namespace PgCluster.Tests.Unit.Node;

public sealed class NodeRuleTests
{
    // self is pg01 throughout; "-" is none. A leader is node@timeline, so is the last one; a decision is state:from>target@timeline.
    [Theory]
    // It runs as a primary: it leads, or it stops.
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "-", "-", NodeAction.Lead)]
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "pg01@2", "-", NodeAction.Lead)]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg01@2", "pg01@2", "-", NodeAction.Lead)]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg02@3", "pg02@3", "-", NodeAction.Fence)]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg02@1", "pg02@1", "-", NodeAction.Fence)]
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "pg02@2", "-", NodeAction.Fence)]
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "pg02@3", "-", NodeAction.Fence)]
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "-", "Promoted:pg01>pg02@3", NodeAction.Fence)]
    // Promoted by hand after the last leader: its timeline outranks.
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "pg02@1", "Promoted:pg03>pg02@1", NodeAction.Lead)]
    // It is a standby: it follows the leader and nobody else.
    [InlineData(NodeRole.Standby, NodeState.Running, "pg02@2", "pg02@2", "-", NodeAction.Follow)]
    [InlineData(NodeRole.Standby, NodeState.NotStreaming, "pg02@2", "pg02@2", "-", NodeAction.Follow)]
    [InlineData(NodeRole.Standby, NodeState.Running, "pg01@3", "pg01@3", "-", NodeAction.FinishPromotion)]
    [InlineData(NodeRole.Standby, NodeState.Running, "-", "pg02@2", "-", NodeAction.Elect)]
    [InlineData(NodeRole.Standby, NodeState.NotStreaming, "-", "pg02@2", "-", NodeAction.Elect)]
    // Nobody has ever led: the first leader is the node that runs as a primary.
    [InlineData(NodeRole.Standby, NodeState.Running, "-", "-", "-", NodeAction.None)]
    // A standby that crashed comes back; one that a person stopped does not.
    [InlineData(NodeRole.Standby, NodeState.Crashed, "pg02@2", "pg02@2", "-", NodeAction.Start)]
    [InlineData(NodeRole.Standby, NodeState.Stopped, "pg02@2", "pg02@2", "-", NodeAction.None)]
    // A primary that crashed under another leader comes back as a standby; one that a person stopped stays down.
    [InlineData(NodeRole.Primary, NodeState.Crashed, "pg02@3", "pg02@3", "-", NodeAction.Rejoin)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "pg02@3", "pg02@3", "-", NodeAction.None)]
    // Its lease is gone and nobody else has led since: others first.
    [InlineData(NodeRole.Primary, NodeState.Crashed, "-", "pg01@2", "-", NodeAction.None)]
    [InlineData(NodeRole.Primary, NodeState.Starting, "-", "-", "-", NodeAction.None)]
    [InlineData(NodeRole.Unknown, NodeState.Unknown, "-", "-", "-", NodeAction.None)]
    internal void While_it_does_not_lead(
        NodeRole role, NodeState state, string leader, string last, string decision, NodeAction expected) =>
        Assert.Equal(expected, NodeRule.Decide(Situation(role, state, leader, last, decision)));

    [Theory]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg01", "-", NodeAction.None)]
    [InlineData(NodeRole.Primary, NodeState.Running, "-", "-", NodeAction.Publish)]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg02", "-", NodeAction.Publish)]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg01", "Running:pg01>pg02@0", NodeAction.Abandon)]
    [InlineData(NodeRole.Primary, NodeState.Running, "pg01", "Running:pg03>pg02@0", NodeAction.None)]
    [InlineData(NodeRole.Primary, NodeState.Crashed, "pg01", "-", NodeAction.Recover)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "pg01", "-", NodeAction.ReleaseLeadership)]
    internal void While_it_leads(NodeRole role, NodeState state, string published, string decision, NodeAction expected) =>
        Assert.Equal(expected, NodeRule.Decide(
            Situation(role, state, "pg01@2", "pg01@2", decision) with { HoldsLease = true, PublishedNode = Node(published) }));

    [Theory]
    // At the agent's start whatever is down comes back as what it may be.
    [InlineData(NodeRole.Standby, NodeState.Stopped, "pg02@2", "pg02@2", "-", NodeAction.Start)]
    [InlineData(NodeRole.Standby, NodeState.Stopped, "-", "-", "-", NodeAction.Start)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "-", "-", "-", NodeAction.LeadAgain)]
    [InlineData(NodeRole.Primary, NodeState.Crashed, "-", "pg01@2", "-", NodeAction.LeadAgain)]
    [InlineData(NodeRole.Primary, NodeState.Crashed, "pg01@2", "pg01@2", "-", NodeAction.Recover)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "pg01@2", "pg01@2", "-", NodeAction.Recover)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "pg02@3", "pg02@3", "-", NodeAction.Rejoin)]
    [InlineData(NodeRole.Primary, NodeState.Crashed, "pg02@3", "pg02@3", "-", NodeAction.Rejoin)]
    // The lease of the node that took over has ended too: it has what this one may lack.
    [InlineData(NodeRole.Primary, NodeState.Crashed, "-", "pg02@3", "-", NodeAction.None)]
    // An operation that is still undecided stopped it: settle that first.
    [InlineData(NodeRole.Primary, NodeState.Stopped, "pg01@2", "pg01@2", "Running:pg01>pg02@0", NodeAction.Settle)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "-", "pg01@2", "Running:pg01>pg02@0", NodeAction.Settle)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "-", "pg01@2", "Running:pg03>pg02@0", NodeAction.LeadAgain)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "-", "pg01@2", "Abandoned:pg01>pg02@0", NodeAction.LeadAgain)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "-", "pg01@2", "Promoted:pg02>pg01@2", NodeAction.LeadAgain)]
    internal void When_the_agent_starts(NodeRole role, NodeState state, string leader, string last, string decision, NodeAction expected) =>
        Assert.Equal(expected, NodeRule.Decide(Situation(role, state, leader, last, decision) with { Starting = true }));

    [Fact]
    public void A_server_that_the_agent_stopped_comes_back()
    {
        var stopped = Situation(NodeRole.Primary, NodeState.Stopped, "-", "pg01@2", "-") with { StoppedByAgent = true };

        Assert.Equal(NodeAction.None, NodeRule.Decide(stopped));
        Assert.Equal(NodeAction.LeadAgain, NodeRule.Decide(stopped with { ElectionIsOverdue = true }));
        Assert.Equal(
            NodeAction.Rejoin, NodeRule.Decide(stopped with { Leader = new LeaderRecord("pg02", 3, "t"), LeaderIsPrimary = true }));
        Assert.Equal(
            NodeAction.Start,
            NodeRule.Decide(Situation(NodeRole.Standby, NodeState.Stopped, "-", "pg02@2", "-") with { StoppedByAgent = true }));
    }

    [Fact]
    public void A_crashed_primary_that_nobody_has_replaced_comes_back_after_the_others_had_their_chance() =>
        Assert.Equal(
            NodeAction.LeadAgain,
            NodeRule.Decide(Situation(NodeRole.Primary, NodeState.Crashed, "-", "pg01@2", "-") with { ElectionIsOverdue = true }));

    [Fact]
    public void A_leader_that_is_no_primary_yet_is_followed_when_it_can_be_streamed_from_and_nothing_is_brought_back_to_it()
    {
        var situation = Situation(NodeRole.Standby, NodeState.Running, "pg02@3", "pg02@3", "-") with { LeaderIsPrimary = false };

        Assert.Equal(NodeAction.Follow, NodeRule.Decide(situation));
        Assert.Equal(NodeAction.Follow, NodeRule.Decide(situation with { Stranded = true }));
        Assert.Equal(NodeAction.None, NodeRule.Decide(situation with { LeaderStreams = false }));
        Assert.Equal(NodeAction.None, NodeRule.Decide(
            situation with { Locked = true, Decision = new OperationDecision("1", DecisionState.Running, "pg01", "pg02") }));
        Assert.Equal(
            NodeAction.None,
            NodeRule.Decide(Situation(NodeRole.Primary, NodeState.Crashed, "pg02@3", "pg02@3", "-") with { LeaderIsPrimary = false }));
    }

    [Fact]
    public void A_standby_that_has_streamed_from_nobody_for_long_is_looked_at_more_closely() => Assert.Equal(
        NodeAction.Rejoin,
        NodeRule.Decide(Situation(NodeRole.Standby, NodeState.NotStreaming, "pg02@2", "pg02@2", "-") with { Stranded = true }));

    [Fact]
    public void While_an_operation_runs_it_decides_who_streams_from_whom()
    {
        var situation = Situation(NodeRole.Standby, NodeState.Running, "pg02@2", "pg02@2", "Running:pg02>pg03@0");

        Assert.Equal(NodeAction.None, NodeRule.Decide(situation with { Locked = true }));
        Assert.Equal(NodeAction.Follow, NodeRule.Decide(situation));
    }

    [Fact]
    public void An_operation_that_somebody_carries_on_is_left_alone() => Assert.Equal(
        NodeAction.None,
        NodeRule.Decide(Situation(NodeRole.Primary, NodeState.Running, "pg01@2", "pg01@2", "Running:pg01>pg02@0") with
        {
            HoldsLease = true,
            PublishedNode = "pg01",
            Locked = true
        }));

    [Theory]
    [InlineData(FailoverMode.Automatic, false, NodeAction.Elect)]
    [InlineData(FailoverMode.Automatic, true, NodeAction.None)]
    [InlineData(FailoverMode.Advice, false, NodeAction.Advise)]
    [InlineData(FailoverMode.Advice, true, NodeAction.None)]
    [InlineData(FailoverMode.Manual, false, NodeAction.None)]
    internal void Without_a_leader_the_mode_decides(FailoverMode mode, bool suspended, NodeAction expected) => Assert.Equal(
        expected,
        NodeRule.Decide(Situation(NodeRole.Standby, NodeState.Running, "-", "pg02@2", "-") with { Mode = mode, Suspended = suspended }));

    [Theory]
    // It went on without a guard, as one does whom nobody may replace: a standby that votes leaves a primary that works.
    [InlineData("pg02@2", FailoverMode.Automatic, true, NodeAction.None)]
    [InlineData("pg02@2", FailoverMode.Automatic, false, NodeAction.Elect)]
    [InlineData("pg02@2", FailoverMode.Advice, true, NodeAction.Advise)]
    [InlineData("pg01@2", FailoverMode.Automatic, true, NodeAction.Elect)]
    internal void After_a_leader_that_may_still_run_nobody_but_itself_is_elected(
        string last, FailoverMode mode, bool unguarded, NodeAction expected)
    {
        var situation = Situation(NodeRole.Standby, NodeState.Running, "-", last, "-") with { Mode = mode };

        Assert.Equal(expected, NodeRule.Decide(situation with { LastLeader = situation.LastLeader! with { Unguarded = unguarded } }));
        Assert.Equal(NodeAction.Elect, NodeRule.Decide(situation with
        {
            Mode = FailoverMode.Automatic,
            LastLeader = situation.LastLeader! with { Unguarded = unguarded, Left = "PostgreSQL ended" }
        }));
    }

    [Fact]
    public void Who_has_vouched_for_a_leader_without_a_store_elects_nobody() => Assert.Equal(
        NodeAction.None, NodeRule.Decide(Situation(NodeRole.Standby, NodeState.Running, "-", "pg02@2", "-") with { Promised = true }));

    [Theory]
    [InlineData(FailoverMode.Automatic, NodeAction.StepAside)]
    [InlineData(FailoverMode.Advice, NodeAction.Advise)]
    [InlineData(FailoverMode.Manual, NodeAction.None)]
    internal void For_a_leader_that_is_not_well_the_mode_decides(FailoverMode mode, NodeAction expected) => Assert.Equal(
        expected,
        NodeRule.Decide(Situation(NodeRole.Primary, NodeState.Running, "pg01@2", "pg01@2", "-") with
        {
            HoldsLease = true,
            PublishedNode = "pg01",
            Unfit = "it hangs",
            Mode = mode
        }));

    [Theory]
    [InlineData(NodeRole.Standby, NodeState.Running, "-")]
    [InlineData(NodeRole.Standby, NodeState.Crashed, "pg02@2")]
    [InlineData(NodeRole.Primary, NodeState.Crashed, "pg02@3")]
    [InlineData(NodeRole.Primary, NodeState.Crashed, "pg01@2")]
    [InlineData(NodeRole.Primary, NodeState.Stopped, "pg01@2")]
    public void While_a_person_has_suspended_it_whatever_is_down_stays_down(NodeRole role, NodeState state, string leader)
    {
        var last = leader == "-" ? "pg02@2" : leader;
        var situation = Situation(role, state, leader, last, "-") with { Suspended = true, HoldsLease = leader == "pg01@2" };

        Assert.Equal(NodeAction.None, NodeRule.Decide(situation));
        Assert.NotEqual(NodeAction.None, NodeRule.Decide(situation with { Suspended = false }));
    }

    [Theory]
    [InlineData(NodeState.Starting)]
    [InlineData(NodeState.Unknown)]
    public void A_leader_that_serves_no_clients_steps_aside_when_it_is_overdue_or_fenced(NodeState state)
    {
        var silent = Situation(
            NodeRole.Primary, state, "pg01@2", "pg01@2", "Running:pg01>pg02@0") with { HoldsLease = true, Locked = true };
        silent = silent with { Server = silent.Server with { PostmasterPid = 1 } };

        Assert.Equal(NodeAction.None, NodeRule.Decide(silent));
        Assert.Equal(NodeAction.StepAside, NodeRule.Decide(silent with { Unfit = "it hangs" }));
        Assert.Equal(NodeAction.None, NodeRule.Decide(silent with { Unfit = "it hangs", Suspended = true }));
        Assert.Equal(
            NodeAction.StepAside,
            NodeRule.Decide(silent with { Mode = FailoverMode.Manual, Decision = silent.Decision! with { Fences = true } }));
        Assert.Equal(NodeAction.Lead, NodeRule.Decide(silent with { HoldsLease = false }));
        Assert.Equal(NodeAction.Fence, NodeRule.Decide(silent with { HoldsLease = false, Leader = new LeaderRecord("pg02", 3, "t") }));
    }

    [Fact]
    public void A_standby_that_the_key_names_is_promoted_only_onto_a_timeline_that_was_never_begun()
    {
        var elected = Situation(NodeRole.Standby, NodeState.Running, "pg01@3", "pg01@3", "-");
        var diskWentBack = elected with { LastLeader = elected.LastLeader! with { Flushed = new Lsn(1) } };

        Assert.Equal(NodeAction.None, NodeRule.Decide(Situation(NodeRole.Standby, NodeState.Running, "pg01@2", "pg01@2", "-")));
        Assert.Equal(NodeAction.None, NodeRule.Decide(diskWentBack));
        Assert.Equal(NodeAction.ReleaseLeadership, NodeRule.Decide(diskWentBack with { HoldsLease = true }));
    }

    [Fact]
    public void A_primary_that_runs_behind_what_it_had_flushed_is_stopped()
    {
        var running = Situation(NodeRole.Primary, NodeState.Running, "-", "pg01@2", "-");
        running = running with { LastLeader = running.LastLeader! with { Flushed = new Lsn(500) } };

        Assert.Equal(NodeAction.FenceOutdated, NodeRule.Decide(running with { Server = running.Server with { Lsn = new Lsn(499) } }));
        Assert.Equal(NodeAction.Lead, NodeRule.Decide(running with { Server = running.Server with { Lsn = new Lsn(500) } }));
        Assert.Equal(NodeAction.Lead, NodeRule.Decide(running with { Server = running.Server with { Lsn = new Lsn(1), Timeline = 3 } }));
    }

    [Theory]
    [InlineData("-", "pg01@2", false, NodeAction.Lead)]
    [InlineData("pg01@3", "pg01@3", true, NodeAction.None)]
    [InlineData("-", "pg02@2", false, NodeAction.None)]
    [InlineData("pg02@2", "pg02@2", false, NodeAction.None)]
    internal void A_server_that_is_being_restored_is_neither_promoted_nor_repointed(
        string leader, string last, bool holdsLease, NodeAction expected)
    {
        var situation = Situation(
            NodeRole.Standby, NodeState.NotStreaming, leader, last, "-") with { HoldsLease = holdsLease, Stranded = true };

        Assert.Equal(expected, NodeRule.Decide(situation with { Server = situation.Server with { Restoring = true, PostmasterPid = 1 } }));
    }

    [Fact]
    public void A_lease_whose_key_is_gone_is_taken_again() =>
        Assert.Equal(NodeAction.Lead, NodeRule.Decide(
            Situation(NodeRole.Primary, NodeState.Running, "-", "pg01@2", "-") with { HoldsLease = true, PublishedNode = "pg01" }));

    public static TheoryData<NodeRole, NodeState, string, string, string, bool> Everything
    {
        get
        {
            var all = new TheoryData<NodeRole, NodeState, string, string, string, bool>();
            foreach (var role in Enum.GetValues<NodeRole>())
            {
                foreach (var state in Enum.GetValues<NodeState>())
                {
                    foreach (var leader in new[] { "-", "pg01@2", "pg02@3" })
                    {
                        foreach (var decision in new[] { "-", "Running:pg01>pg02@0", "Promoted:pg02>pg01@2", "Promoted:pg01>pg02@3" })
                        {
                            all.Add(role, state, leader, leader == "-" ? "pg01@2" : leader, decision, true);
                            all.Add(role, state, leader, leader, decision, false);
                        }
                    }
                }
            }

            return all;
        }
    }

    [Theory]
    [MemberData(nameof(Everything))]
    public void A_server_of_another_cluster_is_left_alone_whatever_else_is_the_case(
        NodeRole role, NodeState state, string leader, string last, string decision, bool starting)
    {
        var situation = Situation(role, state, leader, last, decision) with
        {
            Cluster = new ClusterRecord("7001", "demo", DateTimeOffset.UnixEpoch, "somebody"),
            Starting = starting,
            HoldsLease = leader == "pg01@2",
            StoppedByAgent = starting,
            ElectionIsOverdue = true,
            Stranded = true,
            Unfit = "it hangs",
        };
        var ours = situation with { Server = situation.Server with { SystemIdentifier = "7001" } };

        Assert.Equal(
            NodeAction.LeaveAlone, NodeRule.Decide(situation with { Server = situation.Server with { SystemIdentifier = "7002" } }));
        Assert.NotEqual(NodeAction.LeaveAlone, NodeRule.Decide(ours));
        Assert.Equal(NodeRule.Decide(situation with { Cluster = null, MayInitialize = true }), NodeRule.Decide(ours));
    }

    [Theory]
    [InlineData(NodeRole.Primary, NodeState.Running, false, NodeAction.Wait)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, false, NodeAction.Wait)]
    [InlineData(NodeRole.Primary, NodeState.Crashed, false, NodeAction.Wait)]
    [InlineData(NodeRole.Standby, NodeState.Running, false, NodeAction.Wait)]
    [InlineData(NodeRole.Standby, NodeState.Stopped, false, NodeAction.Wait)]
    [InlineData(NodeRole.Primary, NodeState.Running, true, NodeAction.Lead)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, true, NodeAction.LeadAgain)]
    [InlineData(NodeRole.Standby, NodeState.Stopped, true, NodeAction.Start)]
    internal void Before_the_cluster_is_initialised_nothing_is_done_unless_the_agents_may_begin(
        NodeRole role, NodeState state, bool mayBegin, NodeAction expected)
    {
        var situation = Situation(role, state, "-", "-", "-") with { Starting = true, MayInitialize = mayBegin };

        Assert.Equal(expected, NodeRule.Decide(situation));
        Assert.NotEqual(
            NodeAction.Wait, NodeRule.Decide(situation with { Cluster = new ClusterRecord("1", "demo", DateTimeOffset.UnixEpoch, "") }));
        Assert.NotEqual(NodeAction.Wait, NodeRule.Decide(situation with { LastLeader = new LastLeader("pg01", 2, "t") }));
    }

    [Fact]
    public void An_empty_data_directory_is_filled_from_a_leader_that_is_a_primary()
    {
        var situation = Situation(NodeRole.Unknown, NodeState.Unknown, "pg02@3", "pg02@3", "-");
        situation = situation with { Server = situation.Server with { Data = DataDirectoryState.Empty } };

        Assert.Equal(NodeAction.Rejoin, NodeRule.Decide(situation));
        Assert.Equal(NodeAction.None, NodeRule.Decide(situation with { LeaderIsPrimary = false }));
        Assert.Equal(NodeAction.None, NodeRule.Decide(situation with { Suspended = true }));
        Assert.Equal(
            NodeAction.None, NodeRule.Decide(situation with { Server = situation.Server with { Data = DataDirectoryState.Other } }));
        Assert.Equal(NodeAction.None, NodeRule.Decide(situation with { Leader = null, LeaderIsPrimary = false }));
    }

    [Theory]
    // A job with an upstream owns the data directory, whatever the probe shows.
    [InlineData("pg02", NodeRole.Primary, NodeState.Crashed, "pg02@3", NodeAction.None)]
    [InlineData("pg02", NodeRole.Primary, NodeState.Starting, "pg02@3", NodeAction.None)]
    [InlineData("pg02", NodeRole.Standby, NodeState.Stopped, "pg02@3", NodeAction.None)]
    [InlineData("pg02", NodeRole.Standby, NodeState.NotStreaming, "pg02@3", NodeAction.None)]
    [InlineData("pg02", NodeRole.Primary, NodeState.Crashed, "-", NodeAction.None)]
    [InlineData("pg02", NodeRole.Primary, NodeState.Running, "pg02@3", NodeAction.Fence)]
    // It has lost its purpose.
    [InlineData("pg02", NodeRole.Primary, NodeState.Crashed, "pg03@4", NodeAction.CancelJob)]
    [InlineData("pg02", NodeRole.Standby, NodeState.NotStreaming, "-", NodeAction.CancelJob)]
    // A start is not begun twice, and its server is treated like any other once it has a postmaster.
    [InlineData(null, NodeRole.Standby, NodeState.Crashed, "pg02@3", NodeAction.None)]
    [InlineData(null, NodeRole.Primary, NodeState.Crashed, "pg01@2", NodeAction.None)]
    [InlineData(null, NodeRole.Primary, NodeState.Stopped, "pg01@2", NodeAction.None)]
    [InlineData(null, NodeRole.Primary, NodeState.Crashed, "pg02@3", NodeAction.None)]
    [InlineData(null, NodeRole.Primary, NodeState.Starting, "pg02@3", NodeAction.Fence)]
    [InlineData(null, NodeRole.Primary, NodeState.Starting, "pg01@2", NodeAction.StepAside)]
    [InlineData(null, NodeRole.Standby, NodeState.NotStreaming, "-", NodeAction.Elect)]
    internal void While_a_job_runs(string? upstream, NodeRole role, NodeState state, string leader, NodeAction expected)
    {
        var situation = Situation(role, state, leader, leader == "-" ? "pg02@3" : leader, "-") with
        {
            Job = new NodeJob { Id = "1", Kind = upstream is null ? JobKinds.Start : JobKinds.BaseBackup, Upstream = upstream },
            HoldsLease = leader == "pg01@2",
            Unfit = "its recovery takes too long",
        };
        var pid = state is NodeState.Stopped or NodeState.Crashed ? 0 : 1;
        situation = situation with { Server = situation.Server with { PostmasterPid = pid, Data = DataDirectoryState.Cluster } };

        Assert.Equal(expected, NodeRule.Decide(situation));
        Assert.False(NodeRule.IsDeposed(situation, expected, anotherMayTakeOver: true));
    }

    [Theory]
    [InlineData("pg01", "detached", true, LeaderReaction.None)]
    // The answer to its own transaction was lost.
    [InlineData("pg01", "detached", false, LeaderReaction.Round)]
    [InlineData("pg02", "detached", false, LeaderReaction.Follow)]
    [InlineData("pg02", "streams from pg02", false, LeaderReaction.None)]
    [InlineData("pg02", "streams from pg03", false, LeaderReaction.Round)]
    [InlineData("pg02", "deposed", false, LeaderReaction.None)]
    [InlineData("pg02", "crashed", false, LeaderReaction.Round)]
    [InlineData("pg02", "primary", true, LeaderReaction.Round)]
    [InlineData("pg02", "job", false, LeaderReaction.Round)]
    [InlineData("pg02", "not probed", false, LeaderReaction.Round)]
    internal void A_new_leader_gets_an_extra_round_only_where_one_is_urgent(
        string leader, string server, bool holdsLease, LeaderReaction expected)
    {
        PostgresStatus? status = server switch
        {
            "detached" or "job" => new() { Role = NodeRole.Standby, State = NodeState.NotStreaming, PostmasterPid = 1 },
            "deposed" or "crashed" => new() { Role = NodeRole.Primary, State = NodeState.Crashed, Deposed = server == "deposed" },
            "primary" => new() { Role = NodeRole.Primary, State = NodeState.Running, PostmasterPid = 1 },
            "not probed" => null,
            _ => new() { Role = NodeRole.Standby, State = NodeState.Running, PostmasterPid = 1, UpstreamAddress = server[^4..] + ":5432" },
        };
        var job = server == "job" ? new NodeJob { Id = "1", Kind = JobKinds.Rewind, Upstream = "pg03" } : null;

        Assert.Equal(expected, NodeRule.OnNewLeader("pg01", leader, leader + ":5432", status, holdsLease, job));
    }

    [Theory]
    [InlineData(NodeRole.Primary, NodeState.Crashed, 0, false, true)]
    [InlineData(NodeRole.Primary, NodeState.Starting, 7, false, true)]
    [InlineData(NodeRole.Primary, NodeState.Starting, 7, true, false)]
    [InlineData(NodeRole.Primary, NodeState.Starting, 8, false, false)]
    [InlineData(NodeRole.Primary, NodeState.Stopped, 0, false, false)]
    [InlineData(NodeRole.Primary, NodeState.Unknown, 7, false, false)]
    [InlineData(NodeRole.Standby, NodeState.Crashed, 0, false, false)]
    public void A_primary_has_crashed_when_it_is_gone_or_its_postmaster_recovers(
        NodeRole role, NodeState state, int pid, bool stops, bool expected) =>
        Assert.Equal(expected, NodeRule.HasCrashed(new() { Role = role, State = state, PostmasterPid = pid, ShuttingDown = stops }, 7));

    // Its server is on timeline 2.
    [Theory]
    [InlineData(100, "ANY 1 (pg03)", NodeAction.FinishPromotion)]
    [InlineData(99, "ANY 1 (pg03)", NodeAction.None)]
    [InlineData(100, "", NodeAction.None)]
    internal void A_winner_whose_disk_has_gone_back_is_not_promoted(ulong lsn, string list, NodeAction expected)
    {
        var won = Situation(NodeRole.Standby, NodeState.NotStreaming, "pg01@3", "pg01@3", "-");

        Assert.Equal(expected, NodeRule.Decide(won with
        {
            Server = won.Server with { Lsn = new Lsn(lsn), SynchronousStandbyNames = list },
            LastLeader = won.LastLeader! with { Lsn = new Lsn(100) },
            OwnPolicy = new("pg01", 3, 1, ["pg03"]),
        }));
    }

    private static NodeSituation Situation(NodeRole role, NodeState state, string leader, string last, string decision) =>
        new("pg01", new PostgresStatus { State = state, Role = role, Timeline = 2 })
        {
            MayInitialize = true,
            Leader = leader == "-" ? null : new LeaderRecord(leader.Split('@')[0], Number(leader), "term"),
            LeaderIsPrimary = leader != "-",
            LeaderStreams = leader != "-",
            LastLeader = last == "-" ? null : new LastLeader(last.Split('@')[0], Number(last), "term"),
            PublishedNode = Node(leader.Split('@')[0]),
            Decision = Decision(decision),
        };

    private static string? Node(string text) => text == "-" ? null : text;

    private static int Number(string text) => int.Parse(text.Split('@')[1], CultureInfo.InvariantCulture);

    private static OperationDecision? Decision(string text)
    {
        if (text == "-")
        {
            return null;
        }

        var parts = text.Split(':', '>', '@');
        return new OperationDecision(
            "op", Enum.Parse<DecisionState>(parts[0]), parts[1], parts[2], int.Parse(parts[3], CultureInfo.InvariantCulture));
    }
}
