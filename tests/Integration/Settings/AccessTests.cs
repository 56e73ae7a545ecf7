using Npgsql;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Store;
using PgCluster.Tests.Integration.Labs;
using static PgCluster.Tests.Integration.Settings.SettingsLab;

namespace PgCluster.Tests.Integration.Settings;

[Collection<SettingsCluster>]
public sealed class AccessTests(SettingsLab lab)
{
    private const string Rejection = "host postgres app all reject";

    [Fact]
    public async Task A_rule_applies_on_every_node_and_the_plan_names_the_sessions_that_it_would_refuse()
    {
        await lab.WaitUntilSoundAsync();
        await using (var session = await lab.ConnectAsync("pg02", "app", "postgres"))
        {
            Assert.Contains(
                "on pg02, the new rules refuse app on postgres from 127.0.0.1", await lab.RefusalAsync(new() { AddRules = [Rejection] }),
                StringComparison.Ordinal);
        }

        await Fixtures.Poll.UntilAsync(
            "the session has ended",
            async () => await lab.AskAsync("pg02", "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'") == "0");
        await lab.ApplyAsync(new() { AddRules = [Rejection] });

        foreach (var node in lab.Names)
        {
            var error = await Assert.ThrowsAsync<PostgresException>(() => lab.ConnectAsync(node, "app", "postgres"));
            Assert.Equal(PostgresErrorCodes.InvalidAuthorizationSpecification, error.SqlState);
        }

        Assert.Equal(1, (await lab.Cluster.Settings.GetAccessAsync(ClusterLab.Token)).Single(rule => rule.Rule == Rejection).Position);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task Rejecting_an_address_admits_no_rejected_role_and_the_plan_names_the_logins_that_it_admits()
    {
        string[] rules = ["host template1 app all reject", "host all all 127.9.9.9/32 reject"];
        await lab.WaitUntilSoundAsync();
        foreach (var rule in rules)
        {
            await lab.ApplyAsync(new() { AddRules = [rule] });
            foreach (var node in lab.Names)
            {
                var error = await Assert.ThrowsAsync<PostgresException>(() => lab.ConnectAsync(node, "app", "template1"));
                Assert.Equal(PostgresErrorCodes.InvalidAuthorizationSpecification, error.SqlState);
            }
        }

        Assert.Contains(await lab.Cluster.CheckAsync(ClusterLab.Token), c => c is { Name: "AccessBypass", Status: CheckStatus.Passed });

        // Version 0.2.0 wrote the pooler's rule before both rejections.
        var file = lab.FileOf("pg02", "pg_hba.conf");
        var lines = await File.ReadAllLinesAsync(file, ClusterLab.Token);
        await File.WriteAllLinesAsync(file, lines.OrderBy(line => !line.Contains('#', StringComparison.Ordinal)), ClusterLab.Token);
        var bypass = Assert.Single(await lab.Cluster.CheckAsync(ClusterLab.Token), check => check.Name == "AccessBypass");
        Assert.Equal(CheckStatus.Failed, bypass.Status);
        Assert.Matches("pg02.* app on template1 from 127.0.0.1", bypass.Evidence);

        var removal = await lab.ApplyAsync(new() { RemoveRules = rules });
        Assert.Contains(removal.Plan.Checks, check => check is { Name: "AccessAdmits", Status: CheckStatus.Warning }
            && check.Evidence.Contains("app on template1", StringComparison.Ordinal));
        await using var admitted = await lab.ConnectAsync("pg01", "app", "template1");
    }

    [Fact]
    public async Task A_user_name_map_admits_a_peer_login_on_every_node_beside_rules_for_LDAP_and_Kerberos()
    {
        string[] rules =
        [
            "local postgres app peer map=os",
            "host all +staff 127.20.0.0/16 ldap ldapserver=127.0.0.1 ldapbasedn=\"dc=example,dc=com\" ldapbindpasswd=\"hush #1\"",
            "host all +staff 127.30.0.0/16 gss include_realm=0 map=os",
        ];
        await lab.WaitUntilSoundAsync();
        Assert.Contains(
            "invalid regular expression", await lab.RefusalAsync(new() { AddUserMaps = [@"os /^(.*$ \1"] }), StringComparison.Ordinal);

        var change = await lab.ApplyAsync(new() { AddUserMaps = [$"os /^{Environment.UserName}$ app"], AddRules = rules });

        foreach (var node in lab.Names)
        {
            await LogInAsPeerAsync(node);
        }

        var export = await lab.Cluster.Settings.ExportAsync(null, ClusterLab.Token);
        var checks = await lab.Cluster.CheckAsync(ClusterLab.Token);
        Assert.Contains("[pg_ident]\nos /^", export, StringComparison.Ordinal);
        Assert.DoesNotContain(checks, check => check.Status == CheckStatus.Failed);
        var shown = export + string.Concat(change.Plan.Checks.Concat(checks).Select(c => c.Evidence)) + string.Concat(change.Details);
        Assert.DoesNotContain("hush", shown, StringComparison.Ordinal);
        Assert.Empty(await lab.Cluster.Settings.CompareAsync(export, ClusterLab.Token));

        // Version 0.4.0 rewrites the record without the maps. A standby that loses its file afterwards still gets them.
        var record = SettingsRecord.Read(await lab.Store.GetAsync(StoreKeys.Settings, ClusterLab.Token))!;
        await lab.Store.CommitAsync([], [(record with { Current = record.Current with { UserMaps = null } }).Put()], ClusterLab.Token);
        var standby = lab.Names.Except([await lab.PrimaryAsync()]).First();
        File.Delete(lab.FileOf(standby, "pg_ident.conf"));
        await Fixtures.Poll.UntilAsync("the file is back", () => Task.FromResult(File.Exists(lab.FileOf(standby, "pg_ident.conf"))));

        var lines = (await lab.Cluster.Settings.GetUserMapsAsync(ClusterLab.Token)).Select(line => line.ToString()).ToArray();
        var removal = await lab.ApplyAsync(new() { RemoveUserMaps = lines });
        Assert.Contains(removal.Plan.Checks, check => check is { Name: "AccessSessions", Status: CheckStatus.Warning });
        var refused = await Assert.ThrowsAsync<PostgresException>(() => LogInAsPeerAsync(standby));
        Assert.Equal(PostgresErrorCodes.InvalidAuthorizationSpecification, refused.SqlState);
        await lab.ApplyAsync(new() { RemoveRules = rules });
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_reinitialized_standby_has_the_user_name_maps_when_it_becomes_the_primary()
    {
        string[] rules = ["local postgres app peer map=os"], lines = [$"os {Environment.UserName} app"];
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(new() { AddUserMaps = lines, AddRules = rules });
        var standby = lab.Names.Except([await lab.PrimaryAsync()]).First();

        var repair = await lab.Cluster.PrepareAsync(new RepairRequest { Node = standby, Method = RepairMethod.Clone }, ClusterLab.Token);
        Assert.Equal(OperationOutcome.Succeeded, (await repair.RunAsync(null, ClusterLab.Token)).Outcome);
        await lab.WaitUntilSoundAsync();
        await lab.FailOverAsync(new() { Target = standby });

        await LogInAsPeerAsync(standby);
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(new() { RemoveUserMaps = lines, RemoveRules = rules });
    }

    [Fact]
    public async Task The_rule_that_requires_TLS_is_refused_while_the_poolers_connect_without_it()
    {
        await lab.WaitUntilSoundAsync();
        var change = await lab.PlanAsync(new() { AddRules = ["hostnossl all all all reject"] });

        Assert.Contains(change.Plan.Checks, check => check is { Name: "AccessMembers", Status: CheckStatus.Failed });
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task No_rule_locks_the_nodes_or_the_poolers_out()
    {
        await lab.WaitUntilSoundAsync();
        var rules = (await lab.Cluster.Settings.GetAccessAsync(ClusterLab.Token)).Select(rule => rule.Rule).ToArray();
        await using var writers = await lab.StartWritersAsync(4);

        await lab.ApplyAsync(new() { Rules = ["host all all all reject", "host replication all all reject"] });
        await lab.ApplyAsync(Set(("max_files_per_process", "1001")));

        var gap = await writers.StopAsync(ClusterLab.Token);
        Assert.Equal((0L, 0L), (gap.LostCommits, gap.ClientErrors));
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(new() { Rules = rules });
        Assert.Equal(rules, (await lab.Cluster.Settings.GetAccessAsync(ClusterLab.Token)).Select(rule => rule.Rule));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_broken_edit_blocks_other_changes_until_the_rules_replace_it()
    {
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(new() { AddRules = ["host app app 10.1.0.0/16 md5"] });
        await File.AppendAllTextAsync(lab.FileOf("pg02", "pg_hba.conf"), "hots all all all md5\n", ClusterLab.Token);

        Assert.Contains("pg02: ", await lab.RefusalAsync(Set(("work_mem", "7MB"))), StringComparison.Ordinal);
        await lab.ApplyAsync(new() { RemoveRules = ["host app app 10.1.0.0/16 md5"] });

        Assert.Empty(await lab.Cluster.Settings.CompareAsync(null, ClusterLab.Token));
        var copy = await File.ReadAllTextAsync(lab.FileOf("pg02", "pg_hba.conf.before-pgcluster"), ClusterLab.Token);
        Assert.Contains("hots", copy, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("host all all 10.0.0.300/32 md5", "not a valid IP address")]
    [InlineData("host all all 10.0.0.0/24 ldap", "is invalid: authentication method")]
    [InlineData("host all all 10.0.0.0/24 md5 colour=red", "unrecognized authentication option")]
    [InlineData("host all all 127.0.0.0/8 ident", "which is a node or pooler")]
    public async Task A_bad_rule_is_refused(string rule, string cause)
    {
        await lab.WaitUntilSoundAsync();

        Assert.Contains(cause, await lab.RefusalAsync(new() { AddRules = [rule], Position = 1 }), StringComparison.Ordinal);
    }

    private async Task LogInAsPeerAsync(string node)
    {
        var login = new NpgsqlConnectionStringBuilder
        {
            Host = await lab.AskAsync(node, "SHOW unix_socket_directories"), Port = lab.PortOf(node), Username = "app",
            Database = "postgres", Pooling = false,
        };
        await using var connection = new NpgsqlConnection(login.ConnectionString);
        await connection.OpenAsync(ClusterLab.Token);
    }
}
