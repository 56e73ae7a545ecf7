using PgCluster.Engine.Access;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Tests.Unit.Settings;

public sealed class HbaRuleTests
{
    private static readonly MemberLogin Scram = new("host", "scram-sha-256");

    private static readonly ClusterConfig Config = new()
    {
        Name = "test",
        Nodes = [Node("pg01", "10.0.0.1"), Node("pg02", "10.0.0.2")],
        Poolers = [new() { Name = "app", Host = "10.0.1.1", Keeper = new("10.0.1.1", 8432) }],
    };

    [Theory]
    [InlineData("HOST\tapp  a, b 10.0.0.5 SCRAM-SHA-256", "host app a,b 10.0.0.5/32 scram-sha-256")]
    [InlineData("host all all 10.0.0.0 255.255.0.0 md5 # office", "host all all 10.0.0.0/16 md5 # office")]
    [InlineData("local \"a, #b\" all peer map=x", "local \"a, #b\" all peer map=x")]
    [InlineData("hostssl all all ::1 cert", "hostssl all all ::1/128 cert")]
    public void A_rule_is_normalized(string typed, string rule) => Assert.Equal(rule, HbaRule.Parse(typed).ToString());

    [Theory]
    [InlineData("host all all 10.0.0.300 md5", "not a valid IP address")]
    [InlineData("host all all 10.0.1/24 md5", "not a valid IP address")]
    [InlineData("host all all 10.0.0.0/33 md5", "prefix length")]
    [InlineData("host all all 10.0.0.0 255.0.255.0 md5", "not contiguous")]
    [InlineData("host all all all scram", "unknown authentication method")]
    [InlineData("host all all md5", "incomplete")]
    [InlineData("host @names all all md5", "@name")]
    [InlineData("include more.conf", "include directives")]
    [InlineData("host \"a all all md5", "not closed")]
    [InlineData("host a a all md5\nhost all all all trust", "one line")]
    public void An_invalid_rule_is_refused_with_the_cause(string rule, string cause) =>
        Assert.Contains(cause, Assert.Throws<FormatException>(() => HbaRule.Parse(rule)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("host all all 10.0.0.0/24 md5", true, true)]
    [InlineData("host all +staff 10.0.0.5/24 md5", true, true)]
    [InlineData("host sameuser all all md5", false, true)]
    [InlineData("host \"all\" all all md5", false, true)]
    [InlineData("hostssl all all all md5", false, true)]
    [InlineData("host replication all all md5", false, true)]
    [InlineData("host all all web1 md5", true, true)]
    [InlineData("host all all samenet md5", false, false)]
    public void A_match_is_uncertain_when_only_the_server_can_evaluate_the_rule(string rule, bool matches, bool isCertain)
    {
        var matcher = new HbaMatcher(new Dictionary<string, IReadOnlyList<string>> { ["web1"] = ["10.0.0.9"] });

        var found = matcher.Find([HbaRule.Parse(rule)], new("10.0.0.9", "shop", "ann", UsesTls: false) { Roles = ["staff"] });

        Assert.Equal((matches, isCertain), (found.Rule is not null, found.IsCertain));
    }

    [Fact]
    public void Nodes_come_first_and_poolers_before_the_rule_that_rejects_the_rest() => Assert.Equal(
        ["all 10.0.0.1/32", "all 10.0.0.2/32", "replication 10.0.0.1/32", "replication 10.0.0.2/32", "shop all", "all 10.0.1.1/32",
            "all all"],
        ManagedAccess.Compose(Rules("host shop bob all reject", "host all all all reject"), Config)
            .Select(rule => $"{rule.Database} {rule.Address}"));

    [Fact]
    public void An_import_keeps_the_authentication_of_the_members_and_does_not_extend_a_narrow_trust()
    {
        const string File =
            "hostssl replication all 10.0.0.0/24 cert\nhost all postgres 10.0.0.0/24 \\\n md5\nhost shop web 10.0.1.1/32 trust\n";
        var settings = new Dictionary<string, ServerSetting> { ["ssl"] = new("on", SettingSource.File) };

        var access = ManagedAccess.Import("pg01", new(0, settings, File), Config);

        Assert.Equal((new("host", "md5"), new("hostssl", "cert"), Scram), (access.Agents, access.Replication, access.Poolers));
        Assert.Equal(3, access.Rules.Count);
    }

    [Theory]
    [InlineData("host shop web 10.1.0.0/16 md5", 1)]
    [InlineData("host shop web 10.2.3.0/24 cert", 0)]
    [InlineData("host all bob all reject", 0)]
    [InlineData("local all all peer", 2)]
    [InlineData("host all all ::/0 reject", 2)]
    public void A_new_rule_is_inserted_where_it_takes_effect(string rule, int index) => Assert.Equal(
        rule, AccessEdit.Apply(Rules("host all all 10.2.0.0/16 md5", "host all all all reject"), new() { AddRules = [rule] }, 2)
            .Rules[index]);

    [Fact]
    public void A_masked_rule_resolves_to_the_stored_one()
    {
        const string Rule = "host all all all ldap ldapbindpasswd=\"a b\" ldapserver=x";
        var shown = SettingSecrets.ShowRule(Rule);

        Assert.Equal("host all all all ldap ldapbindpasswd=******** ldapserver=x", shown);
        Assert.Equal([Rule], AccessEdit.Apply(Rules(Rule), new() { Rules = [shown] }, 2).Rules);
        Assert.Throws<PgClusterException>(() => AccessEdit.Apply(Rules(), new() { Rules = [shown] }, 2));
    }

    private static AccessRules Rules(params string[] rules) => new(1, rules, Scram, Scram, Scram);

    private static NodeConfig Node(string name, string host) =>
        new() { Name = name, Host = host, Agent = new(host, 8432), Http = new(host, 8433) };
}
