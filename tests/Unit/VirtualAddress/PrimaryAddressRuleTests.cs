using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Tests.Unit.VirtualAddress;

/// <summary>The node pg2, whose server is on timeline 5.</summary>
public sealed class PrimaryAddressRuleTests
{
    [Theory]
    [InlineData("primary", "lease confirmed", "Hold")]
    [InlineData("primary", "lease", "Wait")]
    [InlineData("primary", "lease had", "Wait")]
    [InlineData("primary", "lease had cut-off", "Withdraw")]
    [InlineData("standby", "lease confirmed", "Wait")]
    [InlineData("stopped", "lease confirmed", "Wait")]
    [InlineData("stopped", "lease confirmed had", "Hold")]
    [InlineData("stopped", "lease confirmed had yields", "Release")]
    [InlineData("standby", "lease confirmed had", "Release")]
    [InlineData("primary", "confirmed", "Release")]
    [InlineData("primary", "confirmed had", "Hold")]
    [InlineData("hung", "confirmed had", "Hold")]
    [InlineData("primary", "had cut-off", "Withdraw")]
    [InlineData("stopped", "confirmed had", "Release")]
    [InlineData("read-only", "confirmed had", "Release")]
    [InlineData("standby", "confirmed had", "Release")]
    [InlineData("standby", "confirmed", "Release")]
    [InlineData("not probed", "confirmed had", "Wait")]
    public void Only_the_leader_takes_the_address_and_only_a_primary_keeps_it(string server, string facts, string expected) =>
        Assert.Equal(expected, PrimaryAddressRule.Decide(FactsOf(server, facts)).ToString());

    [Theory]
    [InlineData(true, "pg3", 6, true)]
    [InlineData(true, "pg1", 4, false)]
    [InlineData(true, "pg1", 5, true)]
    [InlineData(true, "pg3", 5, false)]
    [InlineData(true, "pg1", null, false)]
    [InlineData(true, "pg2", 6, false)]
    [InlineData(false, "pg3", 5, true)]
    [InlineData(false, "pg1", 4, false)]
    public void The_later_of_two_leaders_has_the_address(bool holdsLease, string other, int? timeline, bool releases)
    {
        var facts = FactsOf("primary", holdsLease ? "lease confirmed had" : "confirmed had") with
        {
            Others = [new(other) { LeaderTimeline = timeline }],
        };

        Assert.Equal(releases ? AddressStep.Release : AddressStep.Hold, PrimaryAddressRule.Decide(facts));
    }

    [Theory]
    [InlineData("Committed", true, CheckStatus.Passed)]
    [InlineData("Queried", true, CheckStatus.Passed)]
    [InlineData("Failed", true, CheckStatus.Failed)]
    [InlineData("Unreachable", true, CheckStatus.Failed)]
    [InlineData("Unreachable", false, CheckStatus.Warning)]
    [InlineData("Refused", true, CheckStatus.Warning)]
    [InlineData("Skipped", true, CheckStatus.Warning)]
    [InlineData("Unavailable", true, CheckStatus.Warning)]
    public void The_callers_probe_passes_only_after_a_login_at_a_writable_server(string outcome, bool reachesServer, CheckStatus expected)
    {
        var result = new ProbeResult(Enum.Parse<ProbeOutcome>(outcome));

        Assert.Equal(expected, ReachRule.JudgePrimaryAddress(new("10.0.0.10", 5432, "postgres"), "pg2", result, reachesServer).Status);
    }

    private static PrimaryAddressFacts FactsOf(string server, string facts)
    {
        var primary = new PostgresStatus { Role = NodeRole.Primary, State = NodeState.Running, PostmasterPid = 100, Timeline = 5 };
        var status = server switch
        {
            "primary" => primary,
            "standby" => primary with { Role = NodeRole.Standby },
            "stopped" => primary with { State = NodeState.Stopped, PostmasterPid = 0 },
            "read-only" => primary with { Deposed = true },
            "hung" => primary with { State = NodeState.Unknown },
            _ => null,
        };
        var words = facts.Split(' ');
        return new("pg2", status)
        {
            LeaderTimeline = words.Contains("lease") ? 5 : null,
            Yields = words.Contains("yields"),
            HadAddress = words.Contains("had"),
            IsConfirmed = words.Contains("confirmed"),
            IsCutOff = words.Contains("cut-off"),
        };
    }
}
