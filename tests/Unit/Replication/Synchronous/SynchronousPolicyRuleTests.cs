using System.Globalization;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Unit.Replication.Synchronous;

public sealed class SynchronousPolicyRuleTests
{
    // A standby is name[/domain][*weight][?][+|-|~|!|#|%]: not a Voter (?), stable (+), just connected (~), just disconnected (-), long
    // disconnected (!), healthy but no_failover (#), healthy but suspended (%). The primary is in domain a. The last column is the number
    // of places for synchronous candidates.
    [Theory]
    // Performance mode lists no standby.
    [InlineData("performance 1 any", "pg02+ pg03+", "ANY 1 (pg02, pg03)", "")]
    // The operator's list is left alone.
    [InlineData("manual 1 any", "pg02! pg03+", "FIRST 1 (pg02)", "FIRST 1 (pg02)")]
    // ANY lists every eligible standby. FIRST lists only the required number.
    [InlineData("availability 1 any", "pg02+ pg03+", "", "ANY 1 (pg02, pg03)")]
    [InlineData("availability 1 first", "pg02+ pg03+", "", "FIRST 1 (pg02)")]
    [InlineData("availability 2 first", "pg02+ pg03+ pg04+", "", "FIRST 2 (pg02, pg03)")]
    // A lost standby is replaced.
    [InlineData("availability 1 any", "pg02! pg03+", "ANY 1 (pg02, pg03)", "ANY 1 (pg03)")]
    [InlineData("availability 1 first", "pg02! pg03+", "FIRST 1 (pg02)", "FIRST 1 (pg03)")]
    // The replacement is delayed, because the disconnect may be brief.
    [InlineData("availability 1 first", "pg02- pg03+", "FIRST 1 (pg02)", "FIRST 1 (pg02)")]
    // A standby that has just returned is not listed yet, except in protection mode when commits are blocked anyway.
    [InlineData("availability 1 first", "pg02~ pg03!", "", "")]
    [InlineData("protection 1 first", "pg02~ pg03!", "FIRST 1 (pg03)", "FIRST 1 (pg02)")]
    [InlineData("availability 1 any", "pg02+ pg03~", "ANY 1 (pg02)", "ANY 1 (pg02)")]
    // Availability mode lowers the count, down to zero. Protection mode never does.
    [InlineData("availability 2 any", "pg02+ pg03!", "ANY 2 (pg02, pg03)", "ANY 1 (pg02)")]
    [InlineData("protection 2 any", "pg02+ pg03!", "ANY 2 (pg02, pg03)", "ANY 2 (pg02, pg03)")]
    [InlineData("availability 1 any", "pg02! pg03!", "ANY 1 (pg02)", "")]
    [InlineData("protection 1 any", "pg02! pg03!", "ANY 1 (pg03)", "ANY 1 (pg03)")]
    [InlineData("protection 2 first", "pg02! pg03! pg04+", "FIRST 2 (pg02, pg03)", "FIRST 2 (pg02, pg04)")]
    [InlineData("protection 1 any", "pg02! pg03!", "", "ANY 1 (pg02)")]
    // Another failure domain than the primary's, then weight, then name.
    [InlineData("availability 1 any", "pg02/a+ pg03/b+ pg04/c+", "", "ANY 1 (pg03, pg04)")]
    [InlineData("availability 2 any", "pg02/a+ pg03/b+", "", "ANY 2 (pg03, pg02)")]
    [InlineData("availability 1 first", "pg02/a+ pg03/b+ pg04/b*5+", "", "FIRST 1 (pg04)")]
    // A healthy listed standby is replaced for a better domain, but not for weight or name.
    [InlineData("availability 1 first", "pg02/a+ pg03/b+", "FIRST 1 (pg02)", "FIRST 1 (pg03)")]
    [InlineData("availability 1 first", "pg02*9+ pg03+", "FIRST 1 (pg03)", "FIRST 1 (pg03)")]
    // A no_failover node cannot be promoted, so a commit that only it has would be lost.
    [InlineData("availability 1 any", "pg02# pg03+", "", "ANY 1 (pg03)")]
    [InlineData("availability 1 any", "pg02#", "ANY 1 (pg02)", "")]
    // A standby out of service is removed even if healthy. Protection mode keeps its place for a standby that may return.
    [InlineData("availability 1 any", "pg02% pg03+", "ANY 1 (pg02, pg03)", "ANY 1 (pg03)")]
    [InlineData("availability 1 first", "pg02% pg03+", "FIRST 1 (pg02)", "FIRST 1 (pg03)")]
    [InlineData("availability 1 any", "pg02%", "ANY 1 (pg02)", "")]
    // Any connected standby replaces it immediately, but only if one is needed.
    [InlineData("availability 1 any", "pg02% pg03~", "ANY 1 (pg02)", "ANY 1 (pg03)")]
    [InlineData("availability 2 first", "pg02% pg03~ pg04~", "FIRST 2 (pg02)", "FIRST 1 (pg03)")]
    [InlineData("availability 1 any", "pg02% pg03+ pg04~", "ANY 1 (pg02, pg03)", "ANY 1 (pg03)")]
    [InlineData("availability 1 any", "pg02% pg03-", "ANY 1 (pg02)", "")]
    [InlineData("protection 1 any", "pg02% pg03!", "ANY 1 (pg02)", "ANY 1 (pg03)")]
    // Voters are listed, and other standbys are removed.
    [InlineData("availability 1 any", "pg02+ pg03+ pg04?+", "ANY 1 (pg02, pg03)", "ANY 1 (pg02, pg03)", 2)]
    [InlineData("availability 1 any", "pg02+ pg03+ pg04?+", "ANY 1 (pg02, pg03, pg04)", "ANY 1 (pg02, pg03)", 2)]
    [InlineData("availability 1 first", "pg02?+ pg03+", "FIRST 1 (pg02)", "FIRST 1 (pg03)", 1)]
    // A healthy standby substitutes for an absent Voter, up to the number of places.
    [InlineData("availability 1 any", "pg02+ pg03! pg04?+ pg05?+", "ANY 1 (pg02, pg03)", "ANY 1 (pg02, pg04)", 2)]
    [InlineData("availability 1 any", "pg02+ pg03! pg04?+ pg05?+", "ANY 1 (pg02, pg05)", "ANY 1 (pg02, pg05)", 2)]
    [InlineData("availability 1 any", "pg02+ pg03! pg04?~", "ANY 1 (pg02, pg03)", "ANY 1 (pg02)", 2)]
    [InlineData("availability 2 any", "pg02+ pg03! pg04?+", "ANY 2 (pg02, pg03)", "ANY 2 (pg02, pg04)", 2)]
    [InlineData("protection 2 first", "pg02+ pg03! pg04?+", "FIRST 2 (pg02, pg03)", "FIRST 2 (pg02, pg04)", 2)]
    // Roles do not matter when there are no more standbys than places.
    [InlineData("availability 1 any", "pg02?+ pg03?+", "", "ANY 1 (pg02, pg03)", 2)]
    // Surplus Voters during a role transfer are all listed.
    [InlineData("availability 1 any", "pg02+ pg03+ pg04+", "ANY 1 (pg02, pg03)", "ANY 1 (pg02, pg03, pg04)", 2)]
    // A new Voter is not listed yet, and the former one substitutes for it.
    [InlineData("availability 2 any", "pg02+ pg03?+ pg04~", "ANY 2 (pg02, pg03)", "ANY 2 (pg02, pg03)", 2)]
    // Protection mode waits for a lost Voter when there is no substitute.
    [InlineData("protection 2 any", "pg02+ pg03! pg04?!", "ANY 2 (pg02, pg03)", "ANY 2 (pg02, pg03)", 2)]
    [InlineData("protection 2 any", "pg02+ pg03?! pg04!", "ANY 1 (pg02)", "ANY 2 (pg02, pg04)", 2)]
    public void The_standby_list_is_chosen_by_mode_health_role_and_failure_domain(
        string config, string standbys, string present, string wanted, int places = int.MaxValue) =>
        Assert.Equal(
            wanted, Plain(SynchronousPolicyRule.Choose(Config(config), "a", Standbys(standbys), SynchronousList.Parse(present), places)));

    [Fact]
    public void A_removal_because_of_the_role_states_that_reason()
    {
        // Start from the intermediate list, because the step to it removes no standby.
        const string Wide = "ANY 2 (pg02, pg03, pg04)";
        var situation = Situation(
            "availability 1 any", "pg02+ pg03+ pg04?+", Wide, SynchronousList.Parse(Wide).Of("pg01", 1)) with { Places = 2 };

        Assert.Contains("pg04 is not a synchronous candidate", SynchronousPolicyRule.Next(situation).Why, StringComparison.Ordinal);
    }

    [Theory]
    // The intermediate list is the union, and tolerates no more missing standbys than the narrower list.
    [InlineData("ANY 1 (pg02)", "ANY 1 (pg03)", "pg02+ pg03+", "ANY 2 (pg03, pg02)")]
    [InlineData("ANY 2 (pg03, pg02)", "ANY 1 (pg03)", "pg02+ pg03+", "ANY 1 (pg03)")]
    [InlineData("ANY 1 (pg02)", "ANY 1 (pg02, pg03)", "pg02+ pg03+", "ANY 2 (pg02, pg03)")]
    [InlineData("ANY 2 (pg02, pg03)", "ANY 1 (pg02, pg03)", "pg02+ pg03+", "ANY 1 (pg02, pg03)")]
    [InlineData("ANY 1 (pg02, pg03)", "ANY 1 (pg03, pg04)", "pg02+ pg03+ pg04+", "ANY 2 (pg03, pg04, pg02)")]
    // It is skipped if commits would wait for a lost standby.
    [InlineData("ANY 1 (pg02)", "ANY 1 (pg03)", "pg02! pg03+", "ANY 1 (pg03)")]
    [InlineData("ANY 1 (pg02, pg03)", "ANY 1 (pg03)", "pg02! pg03+", "ANY 1 (pg03)")]
    // A change from or to an empty list needs no intermediate list.
    [InlineData("", "ANY 1 (pg02, pg03)", "pg02+ pg03+", "ANY 1 (pg02, pg03)")]
    [InlineData("ANY 1 (pg02)", "", "pg02!", "")]
    public void A_change_uses_an_intermediate_list_where_one_is_needed(string present, string wanted, string standbys, string next) =>
        Assert.Equal(
            next, Plain(SynchronousPolicyRule.Towards(SynchronousList.Parse(present), SynchronousList.Parse(wanted), Standbys(standbys))));

    [Fact]
    public void A_change_is_recorded_then_applied_and_the_old_list_is_dropped_last()
    {
        var lost = Situation("availability 1 first", "pg02! pg03+", "FIRST 1 (pg02)", null);
        Assert.Equal("FIRST 1 (pg02)", Shown(SynchronousPolicyRule.Next(lost).Record));

        lost = lost with { Recorded = SynchronousPolicyRule.Next(lost).Record };
        var step = SynchronousPolicyRule.Next(lost);
        Assert.Equal("FIRST 1 (pg03) FIRST 1 (pg02)", Shown(step.Record));
        Assert.Null(step.Enforce);

        lost = lost with { Recorded = step.Record };
        step = SynchronousPolicyRule.Next(lost);
        Assert.Null(step.Record);
        Assert.Equal("FIRST 1 (pg03)", Plain(step.Enforce!));
        Assert.Contains("pg02 has been unavailable", step.Why, StringComparison.Ordinal);

        // The old list stays recorded until it is certainly not enforced and the new standby has the commits acknowledged under it.
        lost = lost with { Server = Server("FIRST 1 (pg03)", ("pg03", 900)) };
        Assert.True(SynchronousPolicyRule.Next(lost).IsNothing);
        Assert.True(SynchronousPolicyRule.Next(lost with { SolePolicySince = new Lsn(950) }).IsNothing);
        step = SynchronousPolicyRule.Next(lost with { SolePolicySince = new Lsn(900) });
        Assert.Equal("FIRST 1 (pg03)", Shown(step.Record));

        Assert.True(SynchronousPolicyRule.Next(lost with { Recorded = step.Record }).IsNothing);
    }

    [Fact]
    public void A_standby_is_not_added_during_a_planned_failover_if_commits_would_wait_for_it()
    {
        var policy = SynchronousList.Parse("ANY 1 (pg03)").Of("pg01", 1);
        var situation = Situation("availability 1 any", "pg02+ pg03+", "ANY 1 (pg03)", policy);
        var union = SynchronousPolicyRule.Next(situation).Record;
        Assert.Equal(2, union!.Count);

        Assert.True(SynchronousPolicyRule.Next(situation with { IsFailingOver = true }).IsNothing);
        Assert.Null(SynchronousPolicyRule.Next(situation with { IsFailingOver = true, Recorded = union }).Enforce);
    }

    [Fact]
    public void A_new_agent_rewrites_the_setting_before_it_drops_the_previous_list()
    {
        var policy = SynchronousList.Parse("FIRST 1 (pg02)")
            .Of("pg01", 1) with { Previous = SynchronousList.Parse("FIRST 1 (pg03)").Of("pg01", 1) };
        var situation = Situation(
            "availability 1 first", "pg02+ pg03+", "FIRST 1 (pg02)", policy) with { SolePolicySince = new Lsn(1), IsWritten = false };
        situation = situation with { Server = Server("FIRST 1 (pg02)", ("pg02", 900)) };

        var step = SynchronousPolicyRule.Next(situation);

        Assert.Null(step.Record);
        Assert.Equal("FIRST 1 (pg02)", Plain(step.Enforce!));
        Assert.Equal("FIRST 1 (pg02)", Shown(SynchronousPolicyRule.Next(situation with { IsWritten = true }).Record));
    }

    [Fact]
    public void A_manually_set_list_is_recorded_before_any_other_change()
    {
        var policy = SynchronousList.Parse("ANY 1 (pg02, pg03)").Of("pg01", 1);
        var step = SynchronousPolicyRule.Next(Situation("availability 1 any", "pg02+ pg03+", "FIRST 1 (pg03)", policy));

        Assert.Equal("FIRST 1 (pg03) FIRST 1 (pg02, pg03)", Shown(step.Record));
        Assert.Null(step.Enforce);
    }

    [Fact]
    public void With_an_empty_list_the_previous_one_stays_until_all_eligible_nodes_have_its_commits()
    {
        var policy = SynchronousList.None.Of("pg01", 1) with { Previous = SynchronousList.Parse("ANY 1 (pg02)").Of("pg01", 1) };
        var situation = Situation("performance 1 any", "pg02+ pg03+ pg04#", "", policy) with { SolePolicySince = new Lsn(900) };

        Assert.True(SynchronousPolicyRule.Next(situation with { Server = Server("", ("pg02", 900)) }).IsNothing);
        Assert.Equal(
            "none", Shown(SynchronousPolicyRule.Next(situation with { Server = Server("", ("pg02", 900), ("pg03", 901)) }).Record));
    }

    [Theory]
    // When the count decreases, the count of the new list is sufficient, because more may never catch up.
    [InlineData("FIRST 2 (pg02, pg03)", "FIRST 1 (pg04)", "pg04", true)]
    [InlineData("FIRST 1 (pg02)", "FIRST 2 (pg02, pg03)", "pg02", false)]
    [InlineData("FIRST 1 (pg02)", "FIRST 2 (pg02, pg03)", "pg02 pg03", true)]
    // Unlisted standbys do not count.
    [InlineData("FIRST 1 (pg02)", "FIRST 1 (pg03)", "pg02 pg04", false)]
    // With an empty list, every node that may be promoted must catch up.
    [InlineData("FIRST 2 (pg02, pg03)", "", "pg02 pg03", false)]
    [InlineData("FIRST 2 (pg02, pg03)", "", "pg02 pg03 pg04", true)]
    public void The_previous_list_is_dropped_once_the_new_standbys_have_its_commits(string before, string now, string arrived, bool dropped)
    {
        var policy = SynchronousList.Parse(now).Of("pg01", 1) with { Previous = SynchronousList.Parse(before).Of("pg01", 1) };
        var server = Server(
            now, [.. new[] { "pg02", "pg03", "pg04" }.Select(n => (n, arrived.Contains(n, StringComparison.Ordinal) ? 900UL : 899UL))]);

        var step = SynchronousPolicyRule.Next(
            Situation("manual 1 first", "pg02+ pg03+ pg04+", now, policy) with { SolePolicySince = new Lsn(900), Server = server });

        Assert.Equal(dropped, step.Record is { Previous: null });
    }

    [Theory]
    [InlineData("availability", 1, "pg01", "pg02 pg03", "ANY 1 (pg03)")]
    // One out of service is not waited for.
    [InlineData("availability", 1, "pg01", "pg01 pg03", "ANY 1 (pg01)", "pg03")]
    [InlineData("availability", 1, "pg01", "pg03", "", "pg03")]
    // With too few other standbys, the last leader is listed unless it is known to be down.
    [InlineData("availability", 2, "pg01", "pg01 pg03", "ANY 2 (pg01, pg03)")]
    [InlineData("availability", 1, "pg01", "pg01", "ANY 1 (pg01)")]
    [InlineData("availability", 1, "pg01", "", "")]
    [InlineData("protection", 1, "pg01", "", "ANY 1 (pg03)")]
    [InlineData("protection", 1, "pg03", "", "ANY 1 (pg01)", "", "pg01")]
    [InlineData("performance", 1, "pg01", "pg01 pg03", "")]
    [InlineData("manual", 1, "pg01", "pg01 pg03", "FIRST 1 (pg01, pg03)")]
    // Voters are preferred. Another standby ranks above the last leader only when there are too few of them.
    [InlineData("availability", 1, "pg00", "pg01 pg03", "ANY 1 (pg01)", "", "pg03", 2)]
    [InlineData("availability", 1, "pg00", "pg01 pg03", "ANY 1 (pg01, pg03)", "", "pg03", 3)]
    [InlineData("availability", 1, "pg01", "pg01 pg03", "ANY 1 (pg03)", "", "pg03", 2)]
    public void A_new_leader_computes_its_initial_standby_list(
        string mode, int count, string last, string there, string own, string suspended = "", string spare = "", int voters = 3)
    {
        var config = new ClusterConfig
        {
            Name = "c",
            Synchronous = Config($"{mode} {count} any"),
            Roles = new RolesConfig { Voters = voters },
            Nodes =
            [
                .. new[] { "pg01", "pg02", "pg03" }
                    .Select(n => new NodeConfig { Name = n, Host = "h", Agent = new HostPort("h", 1), Http = new HostPort("h", 2) })
            ],
        };

        Assert.Equal(own, Plain(SynchronousStandbyLoop.First(
            SynchronousList.Parse("FIRST 1 (pg01, pg03)"), config, config.Nodes[1], n => there.Split(' ').Contains(n), n => n == suspended,
            n => n != spare, last)));
    }

    [Theory]
    [InlineData("FIRST 1 (PG02)", "ANY 1 (pg01, pg03)")]
    [InlineData("ANY 2 (pg02, pg03)", "ANY 2 (pg01, pg03)")]
    [InlineData("", "ANY 1 (pg01, pg03)")]
    [InlineData("ANY 1 (pg02, pg03)", null)]
    [InlineData("ANY 2 (*)", null)]
    [InlineData("FIRST 1 (barman)", null)]
    public void In_mode_manual_a_new_leader_replaces_a_list_that_is_missing_or_cannot_be_met(string present, string? own)
    {
        string[] names = ["pg01", "pg02", "pg03"];
        var config = new ClusterConfig
        {
            Name = "c",
            Nodes = [.. names.Select(n => new NodeConfig { Name = n, Host = "h", Agent = new("h", 1), Http = new("h", 2) })],
        };

        var list = SynchronousStandbyLoop.Inherited(
            SynchronousList.Parse(present), config, config.Nodes[1], _ => false, new("pg01", 1, 1, ["pg02"]));

        Assert.Equal(own, list is null ? null : Plain(list));
    }

    [Theory]
    [InlineData("PG02 PG03", "ANY 1 (pg01, pg03)")]
    [InlineData("pg02", "ANY 1 (pg01)")]
    public void In_mode_manual_a_node_with_no_failover_stays_in_an_inherited_list(string recorded, string own)
    {
        string[] names = ["pg01", "pg02", "pg03"];
        var nodes = names.Select(name => new NodeConfig
        {
            Name = name, Host = "h", Agent = new("h", 1), Http = new("h", 2), NoFailover = name == "pg03",
        });
        var config = new ClusterConfig { Name = "c", Nodes = [.. nodes] };

        var list = SynchronousStandbyLoop.Inherited(
            SynchronousList.None, config, config.Nodes[1], _ => true, new("pg01", 1, 1, [.. recorded.Split(' ')]));

        Assert.Equal(own, Plain(list!));
    }

    [Theory]
    [InlineData("FIRST 1 (PG02, pg03)", "FIRST 1 (pg01, pg03)")]
    [InlineData("ANY 1 (pg01, pg02, pg03)", null)]
    [InlineData("ANY 1 (pg02, *)", null)]
    [InlineData("ANY 1 (pg03)", null)]
    [InlineData("", null)]
    public void The_list_in_a_base_backup_names_the_source_instead_of_the_node_itself(string theirs, string? own) =>
        Assert.Equal(own, SynchronousList.Parse(theirs).ForCopy("pg02", "pg01") is { } list ? Plain(list) : null);

    [Theory]
    [InlineData("ANY 2 (\"pg-02\", \"pg.03\")")]
    [InlineData("FIRST 1 (\"pg02\")")]
    [InlineData("")]
    public void A_list_round_trips(string text) => Assert.Equal(text, SynchronousList.Parse(text).Text);

    internal static SynchronousConfig Config(string text)
    {
        var parts = text.Split(' ');
        return new SynchronousConfig
        {
            Mode = Enum.Parse<SynchronousMode>(parts[0], ignoreCase: true),
            Standbys = int.Parse(parts[1], CultureInfo.InvariantCulture),
            Method = Enum.Parse<SynchronousMethod>(parts[2], ignoreCase: true),
        };
    }

    private static SynchronousSituation Situation(string config, string standbys, string present, SynchronousPolicyRecord? recorded) =>
        new(Config(config), "pg01", "a", Server(present), recorded, null, true, Standbys(standbys));

    private static PostgresStatus Server(string present, params (string Name, ulong Flushed)[] standbys) => new()
    {
        State = NodeState.Running,
        Role = NodeRole.Primary,
        Timeline = 1,
        Lsn = new Lsn(1000),
        SynchronousStandbyNames = present,
        Standbys = [.. standbys.Select(s => new ReplicationPeer(s.Name, "streaming", SyncState.Quorum, null, new Lsn(s.Flushed), null))],
    };

    internal static SynchronousStandby[] Standbys(string text) => [.. text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(t =>
    {
        var (state, rest) = (t[^1], t[..^1].Split('*'));
        var name = rest[0].TrimEnd('?').Split('/');
        var day = TimeSpan.FromDays(1);
        var moment = TimeSpan.FromSeconds(1);
        return new SynchronousStandby(
            name[0], name.Length > 1 ? name[1] : "", rest.Length > 1 ? int.Parse(rest[1].TrimEnd('?'), CultureInfo.InvariantCulture) : 0,
            state != '#',
            state is '+' or '#' or '%' ? day : state == '~' ? moment : null, state == '!' ? day : state == '-' ? moment : null,
            TimeSpan.FromSeconds(2))
        {
            IsSuspended = state == '%',
            IsVoter = !t.Contains('?', StringComparison.Ordinal),
        };
    })];

    private static string Plain(SynchronousList list) => list.Text.Replace("\"", "", StringComparison.Ordinal);

    private static string Shown(SynchronousPolicyRecord? policy) => string.Join(' ', (policy?.InForce ?? []).Select(p =>
        p.Count == 0 ? "none" : $"FIRST {p.Count} ({string.Join(", ", p.Standbys)})"));
}
