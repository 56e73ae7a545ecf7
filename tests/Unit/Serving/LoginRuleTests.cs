using PgCluster.Engine.Access;

namespace PgCluster.Tests.Unit.Serving;

public sealed class LoginRuleTests
{
    private static readonly KnownLogin Web = new(new("10.0.0.5", "shop", "web", UsesTls: true), IsOfPrimary: true, IsFresh: true);

    [Theory]
    [InlineData(0, false, true)]
    [InlineData(0, true, true)]
    [InlineData(60, false, true)]
    [InlineData(60, true, null)]
    [InlineData(7200, false, false)]
    public void A_refused_login_fails_until_it_is_old_or_its_refusal_is_confirmed(int idleSeconds, bool isConfirmed, bool? isCertain)
    {
        var rule = new LoginRule(Server("host all all all reject") with { AreRulesConfirmed = isConfirmed });

        Assert.Equal(isCertain, rule.Judge(Web with { IdleSeconds = idleSeconds })?.IsCertain);
    }

    [Fact]
    public void A_rule_that_only_the_server_can_evaluate_does_not_pass() =>
        Assert.False(new LoginRule(Server("host all /^w all md5")).Judge(Web)!.IsCertain);

    [Theory]
    [InlineData("hostssl all all all md5", "disable", true)]
    [InlineData("hostssl all all all md5", "prefer", null)]
    [InlineData("hostnossl all all all md5", "verify-full", true)]
    [InlineData("host all all 10.1.0.0/16 md5", "disable", false)]
    public void An_idle_pooler_is_judged_by_its_encryption(string rule, string mode, bool? isCertain) =>
        Assert.Equal(isCertain, new LoginRule(Server(rule)).JudgePooler("app", "10.0.0.9", mode)?.IsCertain);

    [Fact]
    public void A_login_with_TLS_supersedes_the_same_earlier_login_without_it() =>
        Assert.Equal([Web], ServingRule.Latest([Web with { Login = Web.Login with { UsesTls = false }, IdleSeconds = 5 }, Web]));

    private static AccessFacts Server(string rule) => new(
        new Dictionary<string, RoleFacts> { ["web"] = new(true, false, "md5", null, null, ["web"], ["web"]) },
        new Dictionary<string, DatabaseAccess> { ["shop"] = new(true, null, null) }, OffersTls: true, FreeConnections: 10)
    {
        Rules = [HbaRule.Parse(rule).Fields],
    };
}
