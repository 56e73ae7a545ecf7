using FsCheck;
using FsCheck.Fluent;
using PgCluster.Engine.Access;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Settings;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Settings;

public sealed class AdmissionTests
{
    private const string Blocked = "host all all 10.9.9.9/32 reject";

    private static readonly MemberLogin Scram = new("host", "scram-sha-256");
    private static readonly Dictionary<string, IReadOnlyList<string>> Hosts = new() { ["web"] = ["10.0.2.1"] };
    private static readonly HbaMatcher Matcher = new(Hosts);

    private static readonly ClusterConfig Config = new()
    {
        Name = "test",
        Nodes = [new() { Name = "pg01", Host = "10.0.0.1", Agent = new("10.0.0.1", 8432), Http = new("10.0.0.1", 8433) }],
        Poolers = [Pooler("10.0.1.1"), Pooler("web")],
    };

    private static readonly SessionLogin[] Logins =
    [
        .. from address in new[] { "10.0.0.1", "10.0.1.1", "10.0.1.2", "10.0.2.1", "10.9.9.9", "10.8.0.1", "192.0.2.1", "::1" }
           from database in new[] { "shop", "other", null }
           from user in "old ann bob".Split(' ')
           from tls in Enumerable.Range(0, 2)
           select new SessionLogin(address, database, user, tls == 1) { Roles = user == "bob" ? [] : ["staff"] },
    ];

    private static Gen<string[]> Files => Rules("reject", "reject", "trust", "cert", "scram-sha-256").ArrayOf();

    [Theory]
    [InlineData(40)]
    [InlineData(300, Traits = ["Run", "all"])]
    public void A_rejection_at_any_position_admits_no_login_and_changes_no_method(int cases) =>
        RejectionsOnlyRefuse(ManagedAccess.Compose).Verify(cases, largestSize: 6);

    [Fact]
    public void The_rule_order_of_an_old_agent_lets_a_rejection_change_other_logins() => Assert.Contains(
        "Falsifiable",
        Assert.ThrowsAny<Exception>(() => RejectionsOnlyRefuse(ManagedAccess.ComposeAsOldAgent).Verify(300, largestSize: 6)).Message,
        StringComparison.Ordinal);

    [Fact]
    public void The_comparison_finds_every_login_that_was_refused_and_is_admitted() =>
        Prop.ForAll(Files.ToArbitrary(), Files.ToArbitrary(), (first, second) =>
        {
            HbaRule[] before = [.. first.Select(HbaRule.Parse)], after = [.. second.Select(HbaRule.Parse)];
            var found = AccessComparison.Admissions(before, after, Hosts).Select(one => (one.Before, (HbaRule?)one.After)).ToList();
            return Logins.Where(login => MethodOf(before, login) == "reject" && MethodOf(after, login) != "reject")
                .All(login => found.Contains((Matcher.Find(before, login).Rule, Matcher.Find(after, login).Rule)));
        }).Verify(300, largestSize: 6);

    [Theory]
    [InlineData(Blocked + ";host all old all reject", "reject", "reject")]
    [InlineData(Blocked + ";hostssl all all all cert", "cert", "scram-sha-256")]
    [InlineData(Blocked + ";host all all all reject", "scram-sha-256", "scram-sha-256")]
    [InlineData("host all all 10.0.0.0/8 reject;host all all all md5", "reject", "scram-sha-256")]
    [InlineData("host all all all reject;local all all peer;host replication all all reject", "scram-sha-256", "scram-sha-256")]
    [InlineData("host all all 0.0.0.0/0 reject;host all all ::1 md5", "scram-sha-256", "scram-sha-256")]
    public void Stored_rejections_are_enforced_and_a_bypass_kept_for_poolers_is_reported(string rules, string now, string stored)
    {
        var (config, login) = (Config with { Poolers = [Pooler("10.0.1.1")] }, new SessionLogin("10.0.1.1", "shop", "old", true));
        var verified = ManagedAccess.Compose(Access(rules.Split(';')), config);
        var unverified = ManagedAccess.Compose(Access(rules.Split(';')) with { IsOrderVerified = false }, config);

        Assert.Equal((now, stored), (MethodOf(verified, login), MethodOf(unverified, login)));
        Assert.Empty(ManagedAccess.Bypasses(verified, Hosts));
        Assert.Equal(now != stored, ManagedAccess.Bypasses(unverified, Hosts).Any());
    }

    [Theory]
    [InlineData("host all old all reject\nhost shop all ::/64 md5", "host shop all ::/64 md5", "old on shop from ::/64")]
    [InlineData("host all all ::1 reject\nhost all all all md5", "host all all all md5", "any role on any database from ::1/128")]
    [InlineData("local shop +staff peer", "local shop +staff trust", "members of staff on shop from the Unix socket")]
    [InlineData("hostssl a b all md5", "host a b all md5", "b on a from any address")]
    [InlineData("host a b all scram-sha-256", "host a b all md5", "b on a from any address")]
    [InlineData("", "host replication /^r samenet md5", "/^r on replication from samenet")]
    [InlineData("host a b all md5", "host a b all scram-sha-256", "")]
    [InlineData("host a b all trust", "hostssl a b web cert", "")]
    public void An_admission_names_its_logins(string before, string after, string logins) => Assert.Equal(logins, string.Concat(
        AccessComparison.Admissions(HbaRule.ParseFile(before), HbaRule.ParseFile(after), Hosts).Select(a => $"{a}".Split(" by ")[0])));

    [Theory]
    [InlineData(true, Blocked, "")]
    [InlineData(false, Blocked, "AccessBypass Failed")]
    [InlineData(false, "host all ann all reject", "")]
    [InlineData(true, "host shop ann 192.0.2.0/24 md5", "")]
    [InlineData(true, "host shop old 192.0.2.0/24 md5", "AccessAdmits Warning")]
    public void The_plan_warns_of_an_overruled_rejection_and_refuses_what_an_old_agent_would_bypass(bool isNew, string rule, string checks)
    {
        var before = Access("host all old all reject");
        var server = Server(string.Join('\n', ManagedAccess.Compose(before, Config))) with { KeepsRuleOrder = isNew };

        Assert.Equal(checks, Problems(server, before, rule));
    }

    [Fact]
    public void A_rejection_that_imports_the_file_and_thereby_admits_logins_requires_confirmation()
    {
        var server = Server("host shop ann all md5");

        Assert.Equal(
            $"AccessAdmits Warning, {SettingsChecks.Guarantees} Warning",
            Problems(server, ManagedAccess.Import("pg01", server, Config), Blocked));
    }

    [Theory]
    [InlineData("hostnossl all all all reject")]
    [InlineData("hostnossl all all 0.0.0.0/0 reject")]
    public void The_rule_that_requires_TLS_applies_to_clients_and_poolers(string rule)
    {
        var access = Access("host shop ann 192.0.2.0/24 md5", "host all all all reject");
        var before = ManagedAccess.Compose(access, Config);
        var after = ManagedAccess.Compose(AccessEdit.Apply(access, new() { AddRules = [rule] }, 2), Config);

        Assert.All(Logins, login => Assert.Equal(login.UsesTls ? MethodOf(before, login) : "reject", MethodOf(after, login)));
    }

    [Fact]
    public void An_upgrade_keeps_admitting_a_pooler_without_TLS_and_reports_that()
    {
        var file = ManagedAccess.Compose(Access("hostnossl all all all reject") with { IsEncryptionVerified = false }, Config);

        Assert.Equal("scram-sha-256", MethodOf(file, new("10.0.1.1", "shop", "ann", false)));
        Assert.NotEmpty(ManagedAccess.Bypasses(file, Hosts));
    }

    [Theory]
    [InlineData("host shop ann all md5\nhostnossl all all all reject", true)]
    [InlineData("host shop all all md5\nhost all old all reject", true)]
    [InlineData("hostssl shop ann all md5\nhostnossl all all all reject", false)]
    [InlineData("host shop ann all md5\nhost all all all reject", false)]
    public void The_plan_warns_of_a_rejection_that_is_partly_hidden(string text, bool warns)
    {
        var file = HbaRule.ParseFile(text);

        Assert.Equal(warns, AccessChecks.StillAdmitted(file[^1], file, Hosts).Any());
    }

    [Fact]
    public void An_import_keeps_the_rule_for_a_pooler_that_precedes_another_method()
    {
        var access = ManagedAccess.Import("pg01", Server("host all all 10.0.1.1/32 md5\nhost all all all trust"), Config);

        Assert.Equal("md5", MethodOf(ManagedAccess.Compose(access, Config), new("10.0.1.1", "shop", "ann", false)));
    }

    private static Property RejectionsOnlyRefuse(Func<AccessRules, ClusterConfig, IReadOnlyList<HbaRule>> compose) =>
        Prop.ForAll(Files.ToArbitrary(), Rules("reject").ToArbitrary(), (rules, rejection) =>
        {
            // Adding a rule that exists moves it.
            var access = Access([.. rules.Where(rule => rule != rejection)]);
            var before = compose(access, Config);
            string[] methods = [.. Logins.Select(login => MethodOf(before, login))];
            return Enumerable.Range(0, access.Rules.Count + 2)
                .Select(at => compose(AccessEdit.Apply(access, new() { AddRules = [rejection], Position = at > 0 ? at : null }, 2), Config))
                .All(after => !AccessComparison.Admissions(before, after, Hosts).Any()
                    && Logins.Zip(methods, (login, was) => MethodOf(after, login) is var now && (now == was || now == "reject"))
                        .All(holds => holds));
        });

    private static Gen<string> Rules(params string[] methods) =>
        from type in Gen.Elements("host", "host", "hostssl", "hostnossl")
        from database in Gen.Elements("all", "all", "all", "shop", "replication")
        from user in Gen.Elements("all", "all", "all", "old", "+staff")
        from address in Gen.Elements("all", "0.0.0.0/0", "::/0", "10.0.0.0/8", "10.0.1.0/24", "10.0.1.1/32", "10.9.9.9/32", "web")
        from method in Gen.Elements(methods)
        select $"{type} {database} {user} {address} {method}";

    private static string Problems(NodeConfiguration server, AccessRules before, string added)
    {
        var next = AccessEdit.Apply(before, new() { AddRules = [added] }, 2);
        var checks = AdmissionChecks.Run(new Dictionary<string, NodeConfiguration> { ["pg01"] = server }, before, next, Config);
        return string.Join(", ", checks.Where(c => c.Status != CheckStatus.Passed).Select(c => $"{c.Name} {c.Status}").Distinct());
    }

    private static string MethodOf(IReadOnlyList<HbaRule> file, SessionLogin login) => Matcher.Find(file, login).Rule?.Method ?? "reject";

    private static AccessRules Access(params string[] rules) =>
        new(1, rules, Scram, Scram, Scram) { IsOrderVerified = true, IsEncryptionVerified = true };

    private static NodeConfiguration Server(string file) =>
        new(1, new Dictionary<string, ServerSetting>(), file) { Addresses = Hosts, KeepsRuleOrder = true };

    private static PoolerConfig Pooler(string host) => new() { Name = host, Host = host, Keeper = new(host, 8432) };
}
