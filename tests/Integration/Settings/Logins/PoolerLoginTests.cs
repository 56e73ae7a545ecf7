using PgCluster.Adapters.PgBouncer;
using PgCluster.Switchover;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Settings.Logins;

[Collection<LoginCluster>]
[Trait("Run", "all")]
public sealed class PoolerLoginTests(LoginLab lab)
{
    private static CancellationToken Token => ClusterLab.Token;

    private int All => lab.Config.Poolers.Count;

    [Fact]
    public async Task SQL_alone_adds_a_role_and_a_database_and_changes_a_password_without_disturbing_other_clients()
    {
        await using var writers = await lab.StartWritersAsync(4);
        await lab.RunAsync("CREATE ROLE crm LOGIN PASSWORD 'first-secret'", "CREATE DATABASE crm OWNER crm");
        Assert.Equal(All, await lab.CountAdmittingAsync("crm", "first-secret", "crm"));

        await lab.FailOverAsync(new FailoverRequest());
        await lab.RunAsync("ALTER ROLE crm PASSWORD 'second-secret'");

        Assert.Equal(0, await lab.CountAdmittingAsync("crm", "first-secret", "crm"));
        Assert.Equal(All, await lab.CountAdmittingAsync("crm", "second-secret", "crm"));
        var gap = await writers.StopAsync(Token);
        Assert.Equal((0L, 0L), (gap.LostCommits, gap.ClientErrors));
        Assert.Equal(CheckStatus.Passed, (await lab.Cluster.CheckAsync(Token)).Single(check => check.Name == "PoolSize").Status);
        Assert.All(await lab.Cluster.GetPoolersAsync(Token), pooler => Assert.True(pooler.HasWildcard));
        var users = Assert.Single(Directory.GetFiles(Path.GetDirectoryName(lab.Config.Poolers[0].ConfigFile)!, "*.users"));
        Assert.DoesNotMatch("-secret|\"postgres\"", await File.ReadAllTextAsync(users, Token));
    }

    [Fact]
    public async Task Databases_that_do_not_exist_do_not_prevent_a_planned_failover()
    {
        await using var own = new LoginLab();
        await own.InitializeAsync();
        await using var writers = await own.StartWritersAsync(4);
        foreach (var name in new[] { "typo", "a \"b\";", "a\nb", new string('-', 62), new string('é', 40) })
        {
            Assert.Equal(0, await own.CountAdmittingAsync("app", "wrong", $"'{name}'"));
        }

        await own.FailOverAsync(new FailoverRequest());

        Assert.Equal(0, (await writers.StopAsync(Token)).ClientErrors);
    }

    [Theory]
    [InlineData("disabled", "ALTER ROLE disabled NOLOGIN")]
    [InlineData("expired", "ALTER ROLE expired VALID UNTIL 'yesterday'")]
    [InlineData("dropped", "DROP ROLE dropped")]
    public async Task A_role_that_cannot_log_in_gets_no_pooled_connection(string role, string statement)
    {
        await lab.RunAsync($"CREATE ROLE {role} LOGIN PASSWORD 'x'");
        Assert.Equal(All, await lab.CountAdmittingAsync(role, "x", "app"));

        await lab.RunAsync(statement);

        Assert.False(await LoginAttempt.IsAdmittedAsync(lab.Config.Poolers[0].Port, new("127.0.0.1", "app", role, UsesTls: true)));
    }

    [Fact]
    public async Task A_rule_for_an_address_is_in_force_on_the_poolers_when_the_command_returns()
    {
        string[] rule = ["host app app 127.9.9.0/24 reject"];
        await lab.ApplyAsync(new() { AddRules = rule });
        Assert.Equal((0, All), (await CountAsync("127.9.9.9"), await CountAsync("127.9.8.9")));

        await lab.ApplyAsync(new() { RemoveRules = rule });
        Assert.Equal(All, await CountAsync("127.9.9.9"));
        Assert.Contains(
            "the poolers cannot apply", await lab.RefusalAsync(new() { AddRules = ["host none none .example.org reject"] }),
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_edit_of_the_rules_reaches_the_poolers_only_after_the_server_has_loaded_it()
    {
        var file = lab.FileOf(await lab.PrimaryAsync(), "pg_hba.conf");
        var (original, rule) = (await File.ReadAllTextAsync(file, Token), "host all all 127.9.7.7/32 reject\n");

        Assert.Equal(All, await EditAsync(rule, "SELECT 1"));
        Assert.Equal(All, await EditAsync(rule + "host all all 10.0.0.0/8 ldap\n", "SELECT pg_reload_conf()"));
        Assert.Equal(0, await EditAsync(rule, "SELECT pg_reload_conf()"));
        Assert.Equal(All, await EditAsync("", "SELECT pg_reload_conf()"));

        async Task<int> EditAsync(string lines, string statement)
        {
            await File.WriteAllTextAsync(file, lines + original, Token);
            await lab.RunAsync(statement);
            return await CountAsync("127.9.7.7");
        }
    }

    [Fact]
    public async Task The_check_fails_for_a_pooler_whose_proxy_has_missed_a_change()
    {
        await lab.KillAsync("proxy-pg02");
        await lab.AskAsync(await lab.PrimaryAsync(), "CREATE ROLE late LOGIN PASSWORD 'x'");

        var failed = Assert.Single(await lab.Cluster.CheckAsync(Token), c => c is { Name: LoginCheck.Name, Status: CheckStatus.Failed });

        Assert.StartsWith("pooler pg02 ", failed.Evidence, StringComparison.Ordinal);
        await lab.StartAgainAsync("proxy-pg02");
        await lab.UntilPoolersFollowAsync();
        Assert.Equal(All, await lab.CountAdmittingAsync("late", "x", "app"));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_database_move_is_refused_until_the_target_has_the_same_verifiers()
    {
        await using var own = new LoginLab();
        await own.InitializeAsync();
        await using var other = new PostgresInstance();
        await other.InitializeAsync();
        await other.ExecuteAsync($"CREATE ROLE app LOGIN PASSWORD '{new Uri(own.Info.ClientUri).UserInfo.Split(':')[1]}'");
        await using var databases = new SwitchoverDatabases(
            own.Info.Servers[0].Uri, $"postgresql://postgres@{PostgresInstance.FirstHost}:{other.Port}/postgres", "it", "it");

        var refusal = await Assert.ThrowsAsync<PgClusterException>(PrepareAsync);
        Assert.Contains("verifiers of app differ", refusal.Message, StringComparison.Ordinal);

        await other.ExecuteAsync(
            await own.AskAsync("pg01", "SELECT format('ALTER ROLE app PASSWORD %L', passwd) FROM pg_shadow WHERE usename = 'app'"));
        await PrepareAsync();

        async Task PrepareAsync()
        {
            await using var route = await own.Cluster.OpenRouteAsync(Guid.NewGuid(), databases, "it@here", back: false, Token);
            await route.PrepareAsync(Token);
        }
    }

    private async Task<int> CountAsync(string address) =>
        (await Task.WhenAll(
            lab.Config.Poolers.Select(p => LoginAttempt.IsAdmittedAsync(p.Port, new(address, "app", "app", UsesTls: true)))))
        .Count(isAdmitted => isAdmitted);
}
