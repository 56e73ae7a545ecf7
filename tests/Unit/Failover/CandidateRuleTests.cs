using PgCluster.Engine.Cluster;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Sites;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Failover;

/// <summary>a1 is the primary, and failover.max_lag is 100 bytes.</summary>
public sealed class CandidateRuleTests
{
    private static readonly ClusterView Sound = SiteViews.Of("a1 a2 a3 b1 b2");

    [Theory]
    [InlineData(null, "a2 a3")]
    [InlineData("main", "a2 a3")]
    [InlineData("b", "b1 b2")]
    public void Only_the_standbys_of_the_requested_site_are_candidates(string? site, string ranking)
    {
        Assert.Equal(ranking, Ranking(Sound, forced: false, site));
        Assert.Equal(5, Judge(Sound, forced: false, site).Count);
    }

    [Theory]
    [InlineData("lag of 100", true, true)]
    [InlineData("lag of 101", false, true)]
    [InlineData("no sender", false, true)]
    [InlineData("restoring", false, false)]
    [InlineData("second primary", false, false)]
    [InlineData("not streaming", false, true)]
    public void A_forced_failover_accepts_lag_but_no_server_that_is_not_a_standby(string fact, bool isPlanned, bool isForced)
    {
        var view = Sound.Server("a2", server => server with { Restoring = fact == "restoring" }).With("a2", node => fact switch
        {
            "lag of 100" => node with { LagBytes = 100 },
            "lag of 101" => node with { LagBytes = 101 },
            "no sender" => node with { SyncState = SyncState.None },
            "not streaming" => node with { State = NodeState.NotStreaming },
            "second primary" => node with { Role = NodeRole.Primary },
            _ => node,
        });
        Assert.Equal((isPlanned, isForced), (VerdictOf(view, "a2", forced: false).Eligible, VerdictOf(view, "a2", forced: true).Eligible));
    }

    [Theory]
    [InlineData("a2", "a3", true, "its replicate_from cleared")]
    [InlineData("b2", "b1", false, "move to that node first")]
    [InlineData("a2", "a3", false, "does not stream from the primary")]
    [InlineData("a2", "a1", true, null)]
    public void A_planned_failover_says_how_a_standby_gets_to_stream_directly(string name, string upstream, bool isChosen, string? advice)
    {
        var view = Sound.With(name, node => node with { Upstream = upstream, ReplicateFrom = isChosen ? [upstream] : [] });
        var verdict = Judge(view, forced: false, name[0] == 'b' ? "b" : null).Single(one => one.Node == name);
        Assert.Equal(advice is null, verdict.Eligible);
        Assert.Contains(advice ?? "", verdict.Reasons[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("no_failover", true)]
    [InlineData("delayed", true)]
    [InlineData("promoted manually", true)]
    public void A_later_timeline_excludes_the_others_only_if_its_standby_could_be_promoted(string a3, bool isEligible)
    {
        var view = Sound.Server("a3", server => server with { ApplyDelayMs = a3 == "delayed" ? 1 : 0 }).With("a3", node => node with
        {
            Timeline = 2, NoFailover = a3 == "no_failover", Role = a3 == "promoted manually" ? NodeRole.Primary : NodeRole.Standby,
        });
        Assert.Equal(isEligible, VerdictOf(view, "a2", forced: true).Eligible);
    }

    [Fact]
    public void The_timeline_of_the_failed_primary_excludes_no_standby() => Assert.Equal(
        "a2 a3", Ranking(Sound.With("a1", node => node with { Timeline = 2, Role = NodeRole.Unknown }), forced: true));

    [Fact]
    public void A_published_node_that_is_a_standby_again_may_be_promoted()
    {
        var view = Sound.With("a1", node => node with { Role = NodeRole.Standby }).Server("a1", s => s with { Role = NodeRole.Standby });
        Assert.True(VerdictOf(view, "a1", forced: true).Eligible);
    }

    [Fact]
    public void A_stopped_standby_is_not_taken_for_the_primary() =>
        Assert.StartsWith("is Stopped", Assert.Single(VerdictOf(Sound.Down("a2"), "a2", false).Reasons), StringComparison.Ordinal);

    [Theory]
    [InlineData(false, "a2 a3")]
    [InlineData(true, "a3 a2")]
    public void The_weight_decides_unless_the_failover_loses_WAL(bool forced, string ranking)
    {
        var view = Sound.With("a2", node => node with { Weight = node.Weight + 1 }).Server("a3", server => server with { Lsn = new(500) });
        Assert.Equal(ranking, Ranking(view, forced));
    }

    [Theory]
    [InlineData(SyncState.Quorum, SyncState.Potential)]
    [InlineData(SyncState.Potential, SyncState.Async)]
    public void A_more_synchronous_standby_comes_first(SyncState a3, SyncState a2) => Assert.Equal(
        "a3 a2", Ranking(Sound.With("a2", node => node with { SyncState = a2 }).With("a3", node => node with { SyncState = a3 }), false));

    // The faults of the primary, a2 and a3. A standby with null was not tested.
    [Theory]
    [InlineData(0, 1, 0, "a3 a2")]
    [InlineData(0, 1, null, "a3 a2")]
    [InlineData(2, null, 1, "a3 a2")]
    [InlineData(0, null, 0, "a3 a2")]
    [InlineData(0, 1, 1, "a2 a3")]
    public void The_standby_that_serves_the_applications_best_comes_first(int a1, int? a2, int? a3, string ranking)
    {
        var view = Tested(Tested(Tested(Sound, "a1", a1), "a2", a2), "a3", a3);
        Assert.Equal(ranking, Ranking(view, forced: false));

        static ClusterView Tested(ClusterView view, string name, int? faults) =>
            view.Change(name, node => faults is null ? node : node with { Serving = SampleView.Serving, ServingFaults = faults.Value });
    }

    [Theory]
    [InlineData("a2", "a2 a3")]
    [InlineData("a3", "a3 a2")]
    public void A_planned_failover_prefers_the_standby_that_has_the_logical_slots(string synchronized, string ranking)
    {
        var view = Sound.Server("a1", server => server with { Slots = [new ReplicationSlot("cdc", true, true, false)] })
            .Server(synchronized, server => server with { Slots = [new ReplicationSlot("cdc", true, false, true)] });

        Assert.Equal(ranking, Ranking(view, forced: false));
    }

    [Theory]
    [InlineData("a2", "a3 a2")]
    [InlineData("a3", "a2 a3")]
    public void A_planned_failover_avoids_a_standby_whose_external_slot_begins_too_late(string rewound, string ranking)
    {
        var view = Sound with { ExternalSlots = ["barman"] };
        foreach (var node in view.Nodes)
        {
            var start = new Lsn(node.Name == rewound ? 0x5000000UL : 0x3000000UL);
            var slot = new ReplicationSlot("barman", false, false, false) { RestartLsn = start };
            view = view.Server(node.Name, server => server with { Slots = [slot] });
        }

        Assert.Equal(ranking, Ranking(view, forced: false));
    }

    [Theory]
    [InlineData("cannot lead")]
    [InlineData("is delayed")]
    [InlineData("is of another cluster")]
    public void Not_even_a_forced_failover_promotes_a_standby_that(string fact)
    {
        var view = Sound.Change("a2", node => node with { CannotLead = fact == "cannot lead" ? "its disk is full" : null })
            .Server("a2", server => server with
            {
                ApplyDelayMs = fact == "is delayed" ? 1 : 0, SystemIdentifier = fact == "is of another cluster" ? "8" : "7",
            });
        Assert.Equal("a3", Ranking(view, forced: true));
    }

    [Theory]
    [InlineData(false, "a3")]
    [InlineData(true, "a2 a3")]
    public void Outdated_settings_prevent_only_a_planned_failover(bool forced, string ranking)
    {
        var view = Sound.Change("a1 a2", node => node with
        {
            Report = node.Report! with { Settings = new(1) { Error = node.Name == "a2" ? "the disk is full" : null } },
        });
        Assert.Equal(ranking, Ranking(view, forced));
    }

    [Fact]
    public void The_timeline_does_not_rank_the_candidates_of_a_planned_failover() =>
        Assert.Equal("a2 a3", Ranking(Sound.With("a3", node => node with { Timeline = 2 }), forced: false));

    [Fact]
    public void A_forced_failover_prefers_a_standby_that_was_streaming() =>
        Assert.Equal("a3 a2", Ranking(Sound.With("a2", node => node with { SyncState = SyncState.None }), forced: true));

    private static IReadOnlyList<CandidateVerdict> Judge(ClusterView view, bool forced, string? site = null) =>
        CandidateRule.Judge(view.Nodes, view.Nodes[0], forced, maxLagBytes: 100, site, view.ExternalSlots);

    private static CandidateVerdict VerdictOf(ClusterView view, string name, bool forced) =>
        Judge(view, forced).Single(verdict => verdict.Node == name);

    private static string Ranking(ClusterView view, bool forced, string? site = null) =>
        string.Join(' ', Judge(view, forced, site).Where(verdict => verdict.Eligible).Select(verdict => verdict.Node));
}
