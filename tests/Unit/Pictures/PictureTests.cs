using PgCluster.Client.Pictures;

namespace PgCluster.Tests.Unit.Pictures;

public sealed class PictureTests
{
    static readonly DateTimeOffset March = new(2026, 3, 1, 0, 0, 0, TimeSpan.Zero);

    static readonly OperationReport Failover = new()
    {
        Id = "1",
        Kind = "failover",
        Cluster = "shop",
        Outcome = OperationOutcome.Succeeded,
        OldPrimary = "a",
        NewPrimary = "b",
        StartedAt = March,
        DurationSeconds = 10,
        PausedSeconds = 6,
        Steps = [Step("lock", 0, 2), Step("pause", 2, 0), Step("stop", 2, 3), Step("promote", 5, 3), Step("follow", 8, 2)],
    };

    [Fact]
    public void Bars_are_positioned_by_the_times_of_their_steps() => Assert.Equal(
        """
        lock    ██░░░░░░        2 s
        pause     █░░░░░       0 ms
        stop      ███░░░        3 s
        promote   ░░░███        3 s no return
        follow    ░░░░░░██      2 s
        ░ clients waited 6 s
        """,
        new OperationTimeline(Failover).ToBars(38));

    [Fact]
    public void Bars_name_the_node_of_a_step_that_runs_on_several()
    {
        StepReport[] steps =
        [
            Step("restart", 0, 2) with { Node = "b" },
            Step("pause", 2, 1) with { Node = "a" },
            Step("restart", 3, 2) with { Node = "a" },
        ];
        var bars = new OperationTimeline(Failover with { Steps = steps, PausedSeconds = null }).ToBars(80);

        Assert.Equal(["restart b", "pause", "restart a"], bars.Split('\n').Select(line => line.Split('█')[0].TrimEnd()));
    }

    [Fact]
    public void Role_lanes_show_only_roles_that_the_steps_prove()
    {
        Assert.Equal(["a: primary changing down changing standby", "b: standby changing primary"], Roles(Failover));
        Assert.Equal(
            ["a: down", "b: standby changing unknown"],
            Roles(Failover with { Forced = true, Steps = [Step("promote", 1, 1) with { Succeeded = false }] }));
        Assert.Equal(
            ["a: primary changing down changing primary"],
            Roles(Failover with { NewPrimary = "a", Steps = [Step("stop", 1, 1), Step("stop", 2, 1) with { Phase = StepPhase.Undo }] }));

        static IEnumerable<string> Roles(OperationReport report) =>
            RoleLanes.Of(report).Select(l => $"{l.Name}: {string.Join(' ', l.Roles.Select(r => r.Role))}");
    }

    [Fact]
    public void A_tree_shows_cascades_a_second_primary_and_a_cycle()
    {
        ClusterNode[] nodes = [Node("c", "b"), Node("b", "a"), Node("a", null), Node("d", null), Node("x", "y"), Node("y", "x")];
        var pooler = new PoolerInfo { Cluster = "shop", Name = "p", Host = "p", Port = 2, PointsTo = "a:1", State = PoolerState.Active };
        Assert.Equal(
            """
            × a        primary    a:1  SPLIT BRAIN  timeline 0
            ├─ ● b     standby    b:1  failover candidate
            │  └─ ● c  standby    c:1
            └─ ◇ p     pooler     p:2  0 clients
            × d        primary    d:1  SPLIT BRAIN  timeline 0
            ● x        standby    x:1
            └─ ● y     standby    y:1
            ◇ q        pooler     p:2  0 clients  points to z:1
            """,
            string.Join('\n', TopologyTree.Draw(nodes, [pooler, pooler with { Name = "q", PointsTo = "z:1" }], "b")));

        static ClusterNode Node(string name, string? upstream) =>
            new()
            {
                Cluster = "shop",
                Name = name,
                Host = name,
                Port = 1,
                Upstream = upstream,
                State = NodeState.Running,
                Role = upstream is null ? NodeRole.Primary : NodeRole.Standby
            };
    }

    [Fact]
    public void User_text_is_escaped_for_HTML_and_terminals()
    {
        const string Text = "'><i>{0}";
        var report = Failover with
        {
            Cluster = Text,
            Why = Text,
            Actor = Text,
            Error = Text,
            NewPrimary = Text,
            Steps = [new(Text, StepPhase.Run, Text, 1, 1, false, Text)]
        };
        var page =
            $"{new OperationArticle(report, null, null).Draw()}{new HistoryArticle([report], March, March.AddDays(1)).Draw(Text, false)}";
        Assert.DoesNotContain("<i>", page, StringComparison.Ordinal);
        Assert.Contains("&#39;&gt;&lt;i&gt;{0}", page, StringComparison.Ordinal);
        Assert.Equal(@"\x1b[2J a…", Line.Of("\e[2J\nabc").Add("more").ToTerminal(10, colours: false));
    }

    [Fact]
    public void A_month_begins_with_the_last_primary_and_counts_a_drain_once()
    {
        var back = Failover with { StartedAt = March.AddDays(10), OldPrimary = "b", NewPrimary = "a" };
        OperationReport[] history =
            [Failover with { StartedAt = March.AddDays(-3) }, back, back with { Kind = "handover", Steps = [Step("failover", 0, 10)] }];
        // Two operations in March, of which one is a planned failover with a pause of 6 s. Node a was the primary for 21 days, b for 10.
        Assert.Matches(
            "(?s)>2</b>operations.*>1</b>planned.*>6 s</b>total planned.*>a<.*>21 d<.*>b<.*>10 d<",
            new HistoryArticle(history, March, March.AddMonths(1)).Draw("", false).ToString());
    }

    [Fact]
    public void A_short_pause_in_a_long_move_is_enlarged()
    {
        var move = Failover with
        {
            Kind = "switchover",
            DurationSeconds = 3600,
            PausedSeconds = 2,
            Steps = [Step("copy", 0, 3000), Step("stop", 3000, 1), Step("flip", 3001, 1)]
        };
        Assert.Matches("enlarged.*?class='waiting' x='16.67%' width='66.67%'", new OperationArticle(move, null, null).Draw().ToString());
    }

    [Fact]
    public void A_day_of_commits_keeps_its_timing_in_bounded_memory()
    {
        var series = new CommitSeries(March);
        series.Add(100);
        series.Add(86_400);
        Assert.InRange(series.Counts.Count, 1, 1 << 18);
        Assert.Equal((1, 1), (series.Counts[(int)(100 / series.SliceSeconds)], series.Counts[^1]));
    }

    static StepReport Step(string name, double at, double took) => new(name, StepPhase.Run, "", at, took, true);
}
