using PgCluster.Engine.Cluster;
using PgCluster.Engine.Leadership;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Leadership;

public sealed class StandbyLeaseRuleTests
{
    private static readonly TimeSpan Length = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(10);

    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, 1, 1)]
    [InlineData(2, 1, 2)]
    [InlineData(3, 2, 2)]
    [InlineData(4, 2, 3)]
    public void The_lease_is_revoked_exactly_when_too_few_grants_are_left(int standbys, int renewals, int revocations)
    {
        string[] grants = [.. Enumerable.Range(1, standbys).Select(n => $"grant{n}")];
        var record = new StandbyLeaseRecord("term", grants.ToDictionary(grant => $"node of {grant}"));

        Assert.Equal(renewals, record.RenewalsNeeded);
        Assert.True(record.IsRevokedBy(grants[..revocations]));
        Assert.False(record.IsRevokedBy([.. grants[..(revocations - 1)], "a grant that is not recorded"]));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1.5)]
    [InlineData(30)]
    public void The_server_is_frozen_before_a_revocation_even_if_the_clocks_differ_by_five_percent(double seconds)
    {
        var timing = new StandbyLeaseTiming(TimeSpan.FromSeconds(seconds));

        Assert.True(timing.FreezeAfter * 1.05 < timing.Length);
        Assert.True(timing.LateAfter + timing.RenewalInterval < timing.FreezeAfter);
    }

    [Fact]
    public async Task A_grant_is_revoked_only_after_its_last_promise_and_is_never_renewed_again()
    {
        var grant = new LeaseGrant(Ttl, new(new FakeGuard(_time)), _time);
        var id = await grant.RenewGrantAsync("pg01", Length, Token);
        var first = grant.Latest!;
        _time.Advance(Length);
        Assert.Equal(id, await grant.RenewGrantAsync("pg01", Length, Token));

        Assert.False(grant.TryRevoke(first));
        Assert.False(grant.TryRevoke(grant.Latest!));
        _time.Advance(Length);
        Assert.True(grant.TryRevoke(grant.Latest!));

        Assert.NotEqual(id, await grant.RenewGrantAsync("pg01", Length, Token));
        Assert.Equal(id, await grant.GetRevokedGrantAsync(Token));
        _time.Advance(Ttl);
        Assert.Null(await grant.GetRevokedGrantAsync(Token));
    }

    [Fact]
    public async Task A_shorter_request_does_not_shorten_an_earlier_promise()
    {
        var grant = new LeaseGrant(Ttl, new(new FakeGuard(_time)), _time);
        await grant.RenewGrantAsync("pg01", Length * 3, Token);
        await grant.RenewGrantAsync("pg02", Length, Token);
        _time.Advance(Length * 2);

        Assert.False(grant.TryRevoke(grant.Latest!));
    }

    [Theory]
    [InlineData("standby standby", true)]
    [InlineData("standby silent", true)]
    [InlineData("silent silent", false)]
    [InlineData("standby later", false)]
    [InlineData("standby primary", false)]
    [InlineData("silent", false)]
    public void A_former_primary_serves_reads_only_with_a_majority_and_without_a_successor(string others, bool serves)
    {
        var standby = new PostgresStatus { State = NodeState.NotStreaming, Role = NodeRole.Standby, Timeline = 3, PostmasterPid = 1 };
        var own = new PostgresStatus { State = NodeState.Stopped, Role = NodeRole.Primary, Timeline = 3, Deposed = true };

        Assert.Equal(serves, ReadOnlyRule.IsCurrent(own, [.. others.Split(' ').Select(other => other switch
        {
            "standby" => standby,
            "later" => standby with { Timeline = 4 },
            "primary" => standby with { Role = NodeRole.Primary, State = NodeState.Running },
            _ => null,
        })]));
    }
}
