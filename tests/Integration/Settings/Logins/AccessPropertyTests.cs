using PgCluster.Engine.Access;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Settings.Logins;

/// <summary>It edits pg_hba.conf itself, so it cannot share a cluster with tests that hand that file over to the agents.</summary>
[Trait("Run", "all")]
public sealed class AccessPropertyTests(LoginLab lab) : IClassFixture<LoginLab>
{
    private static readonly string[] Types = ["host", "host", "hostssl", "hostnossl", "hostnogssenc"];
    private static readonly string[] Databases =
        ["all", "\"all\"", "app", "sameuser", "samerole", "replication", "staff,replication", "\"a b\",ann"];
    private static readonly string[] Users = ["all", "all", "\"all\"", "ann", "+staff", "+team", "\"+staff\"", "\"Bob\",ann", "Bob", "bob"];
    private static readonly string[] Networks =
        ["all", "127.7.0.0/16", "127.7.1.9/24", "127.7.2.2 255.255.255.254", "::/0", "samenet", "samehost"];
    private static readonly string[] Methods = ["reject", "scram-sha-256", "md5"];

    private static readonly string[][] Roles = [["ann", "team", "staff"], ["Bob", "staff"], ["all"]];

    [Fact]
    public async Task PostgreSQL_PgBouncer_and_the_plans_decide_random_rules_alike()
    {
        await lab.RunAsync("""
            CREATE ROLE staff; CREATE ROLE team NOINHERIT IN ROLE staff; CREATE ROLE ann LOGIN PASSWORD 'x' IN ROLE team;
            CREATE ROLE "Bob" LOGIN PASSWORD 'x' IN ROLE staff; CREATE ROLE "all" LOGIN PASSWORD 'x'
            """);
        var (primary, random, decisions) = (await lab.PrimaryAsync(), new Random(1), new List<bool>());
        var file = lab.FileOf(primary, "pg_hba.conf");
        var original = await File.ReadAllTextAsync(file, ClusterLab.Token);
        for (var round = 0; round < 15; round++)
        {
            var rules = "host all,replication all 127.0.0.1/32 scram-sha-256\n" + string.Concat(Enumerable.Range(0, 25)
                .Select(_ => $"{Any(Types)} {Any(Databases)} {Any(Users)} {Any(Networks)} {Any(Methods)}\n"));
            await LoadAsync(rules);
            for (var attempt = 0; attempt < 25; attempt++)
            {
                var role = Any(Roles);
                var login = new SessionLogin(
                    Any(["127.7.1.1", "127.7.2.3", "127.8.0.1"]), Any(["app", "all", "ann", "staff", "a b", "replication"]), role[0],
                    UsesTls: true);
                decisions.Add(await CompareAsync(primary, rules, login with { Roles = role }));
            }
        }

        await LoadAsync(original);
        Assert.InRange(decisions.Count(isAdmitted => isAdmitted), decisions.Count / 5, decisions.Count * 4 / 5);

        T Any<T>(T[] items) => items[random.Next(items.Length)];

        async Task LoadAsync(string text)
        {
            await File.WriteAllTextAsync(file, text, ClusterLab.Token);
            await lab.RunAsync("SELECT pg_reload_conf()");
        }
    }

    private async Task<bool> CompareAsync(string primary, string rules, SessionLogin login)
    {
        var server = await LoginAttempt.IsAdmittedAsync(lab.PortOf(primary), login);
        var pooler = await LoginAttempt.IsAdmittedAsync(lab.Config.Poolers[0].Port, login);
        var (rule, isCertain) = new HbaMatcher(new Dictionary<string, IReadOnlyList<string>>()).Find(HbaRule.ParseFile(rules), login);
        Assert.True(
            server == pooler && (!isCertain || server == rule is { Rejects: false }),
            $"server {server}, pooler {pooler}, predicted '{rule}' for {login} with\n{rules}");
        return server;
    }
}
