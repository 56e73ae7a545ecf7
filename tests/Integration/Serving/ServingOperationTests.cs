using Npgsql;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Settings;

namespace PgCluster.Tests.Integration.Serving;

/// <summary>The operations that ask whether a server can serve the applications.</summary>
[Trait("Run", "all")]
public sealed class ServingOperationTests(ServingLab lab) : IClassFixture<ServingLab>
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    [Trait("Run", "soak")]
    public async Task Failovers_avoid_a_standby_that_lacks_a_library_unless_every_node_lacks_it()
    {
        File.Delete(lab.FileOf("pg02", ServingLab.Library));
        Assert.Equal(Reason.TargetNotEligible, (await PlanFailoverAsync("pg02")).Refusal?.Reason);
        Assert.Equal("pg03", (await PlanFailoverAsync(null)).To);

        await lab.UntilAllSynchronousAsync();
        await lab.PowerOffAsync("pg01");
        Assert.Equal("pg03", await lab.UntilReplacedAsync("pg01"));
        await lab.PowerOnAsync("pg01");
        await lab.WaitUntilSoundAsync();

        Array.ForEach(lab.Names, node => File.Delete(lab.FileOf(node, ServingLab.Library)));
        await Poll.UntilAsync(
            "every agent has found the fault", async () => (await lab.Store.GetReportsAsync(Token)).All(r => r.ServingFaults > 0),
            SettingsLab.Patience);
        Assert.Equal("pg03", await lab.PrimaryAsync());
        Assert.Null((await PlanFailoverAsync("pg02")).Refusal);

        await lab.PowerOffAsync("pg03");
        await lab.UntilReplacedAsync("pg03");
        await lab.PowerOnAsync("pg03");
        await lab.WaitUntilSoundAsync();
        Array.ForEach(lab.Names, node => lab.Install(node, "fuzzystrmatch"));
        await lab.UntilAllSynchronousAsync();
    }

    [Fact]
    public async Task A_plan_finds_a_library_that_a_database_has_just_begun_to_use_and_the_target_lacks()
    {
        await lab.WaitUntilSoundAsync();
        var primary = await lab.PrimaryAsync();
        var target = lab.Names.First(node => node != primary);
        await lab.RunAsync("CREATE DATABASE quiet");
        await lab.UntilReplayedAsync();
        Assert.Null((await PlanFailoverAsync(target)).Refusal);

        File.Copy($"{lab.Libraries}/fuzzystrmatch.so", lab.FileOf(primary, "new.so"));
        await lab.RunInAsync("quiet", "CREATE FUNCTION soundex(text) RETURNS text AS './new.so' LANGUAGE c STRICT");
        await lab.UntilReplayedAsync();
        var plan = await PlanFailoverAsync(target);
        await lab.RunAsync("DROP DATABASE quiet");
        await lab.UntilReplayedAsync();
        await lab.Cluster.CheckSelectedAsync(["ServesDatabases"], null, Token);

        Assert.Equal(["quiet"], Assert.Single(plan.Checks, check => check.Status == CheckStatus.Failed).Objects);
    }

    [Fact]
    public async Task A_plan_names_the_logins_that_its_rules_or_settings_would_lock_out()
    {
        await lab.RunAsync("SET password_encryption = md5; CREATE ROLE legacy LOGIN PASSWORD 'x'");
        await lab.ApplyAsync(new() { AddRules = ["host all legacy all md5"], Position = 1 });
        await using var source = NpgsqlDataSource.Create(
            $"Host=127.0.0.1;Port={lab.PortOf(await lab.PrimaryAsync())};Username=legacy;Password=x;Database=shop;SSL Mode=Require");
        await using var session = await source.OpenConnectionAsync(Token);

        var scram = (await lab.PlanAsync(new() { RemoveRules = ["host all legacy all md5"] })).Plan;
        var plain = (await lab.PlanAsync(SettingsLab.Set(("ssl", "off")))).Plan;
        var unloaded = (await lab.PlanAsync(SettingsLab.Set(("shared_preload_libraries", "")))).Plan;
        var full = (await lab.PlanAsync(SettingsLab.Set(("max_connections", "50"), ("superuser_reserved_connections", "49")))).Plan;

        Assert.Equal(["legacy"], Assert.Single(scram.Checks, check => check.Name == "AccessSessions").Objects);
        Assert.Contains(plain.Checks, check => check.Name == "AccessSessions" && check.Objects.Contains("legacy"));
        Assert.Contains(plain.Checks, check => check is { Name: "AccessMembers", Status: CheckStatus.Failed });
        Assert.Contains(full.Checks, check => check.Name == "AccessSessions" && check.Objects.Contains("legacy"));
        Assert.Contains(unloaded.Checks, check => check is { Name: "SettingGuarantees", Status: CheckStatus.Warning });
    }

    [Fact]
    public async Task A_setting_that_breaks_a_database_is_rolled_back_after_the_first_standby()
    {
        await lab.RunInAsync("app", "CREATE FUNCTION metaphone(text, int) RETURNS text AS 'fuzzystrmatch' LANGUAGE c STRICT");
        await lab.UntilReplayedAsync();

        var change = await lab.PlanAsync(SettingsLab.Set(("dynamic_library_path", "/missing"), ("shared_preload_libraries", "")));
        var report = await change.RunAsync(null, Token);

        Assert.Equal((OperationOutcome.RolledBack, Reason.InvalidConfiguration), (report.Outcome, report.ErrorReason));
        Assert.Equal(["$libdir"], await lab.ShowAsync("dynamic_library_path"));
    }

    [Fact]
    public async Task A_database_can_be_copied_and_dropped_during_the_trials_and_fails_no_check()
    {
        var primary = await lab.PrimaryAsync();
        var changing = Task.Run(async () =>
        {
            await lab.AskAsync(primary, "CREATE DATABASE copy0");
            for (var number = 0; number < 10; number++)
            {
                await lab.AskAsync(primary, $"CREATE DATABASE copy{number + 1} TEMPLATE copy{number}");
                await lab.AskAsync(primary, $"DROP DATABASE copy{number}");
            }
        }, Token);
        do
        {
            Assert.DoesNotContain(await lab.Cluster.CheckSelectedAsync(["Serves*"], null, Token), c => c.Status == CheckStatus.Failed);
        }
        while (!changing.IsCompleted);
        await changing;
    }

    [Theory]
    [InlineData("pg_class")]
    [InlineData("pg_proc")]
    public async Task A_lasting_catalog_lock_fails_the_check_on_every_node_and_prevents_no_failover(string catalog)
    {
        const string WaitingSql = "SELECT count(*) FROM pg_locks WHERE NOT granted";
        var primary = await lab.PrimaryAsync();
        await using (var holder = await lab.ConnectAsync(primary, "postgres", "crm"))
        {
            await using var locking = new NpgsqlCommand($"BEGIN; LOCK TABLE {catalog}", holder);
            await locking.ExecuteNonQueryAsync(Token);
            await lab.AskAsync(primary, "SELECT pg_switch_wal()");
            await lab.UntilReplayedAsync();

            var checks = await lab.Cluster.CheckSelectedAsync(["ServesDatabases"], null, Token);
            var waiting = await lab.AskAsync(primary, WaitingSql);

            Assert.Equal(lab.Names, checks.Where(check => check.Status == CheckStatus.Failed).Select(check => check.Node).Order());
            Assert.All(checks, check => Assert.Contains($"exclusive lock on {catalog}", check.Evidence, StringComparison.Ordinal));
            Assert.All(checks, check => Assert.StartsWith("terminate that transaction", check.Remedy, StringComparison.Ordinal));
            var plan = await PlanFailoverAsync(null);
            Assert.DoesNotContain(plan.Checks, check => check is { Name: "ServesDatabases", Status: CheckStatus.Failed });
            Assert.All(await lab.Store.GetReportsAsync(Token), report => Assert.False(report.ServingFaults > 0));
            Assert.Equal(waiting, await lab.AskAsync(primary, WaitingSql));
        }

        await Poll.UntilAsync("the check passes", async () =>
            await lab.Cluster.CheckSelectedAsync(["ServesDatabases"], null, Token) is [{ Status: CheckStatus.Passed }]);
    }

    private async Task<OperationPlan> PlanFailoverAsync(string? target) =>
        (await lab.Cluster.PrepareAsync(new FailoverRequest { Target = target }, Token)).Plan;
}
