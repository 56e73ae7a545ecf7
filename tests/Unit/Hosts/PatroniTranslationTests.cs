using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class PatroniTranslationTests
{
    [Fact]
    public void The_site_keeps_its_etcd_its_poolers_and_the_port_that_load_balancers_check()
    {
        var config = ConfigOf(new());

        Assert.Equal(new OwnershipConfig { Etcd = Owner.External, Poolers = Owner.External }, config.Ownership);
        Assert.Equal(["http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"], config.Etcd.Endpoints);
        Assert.Empty(config.Etcd.CertFile);
        Assert.Empty(config.Poolers);
        Assert.All(config.Nodes, node => Assert.Equal("0.0.0.0:8008", node.Status?.ToString()));
    }

    [Fact]
    public void A_member_of_etcd_on_loopback_gets_the_address_of_its_host()
    {
        var config = ConfigOf(new() { Facts = """{ "etcd": { "endpoints": ["http://127.0.0.1:2379"] } }""" });

        Assert.Equal(["http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"], config.Etcd.Endpoints);
    }

    [Fact]
    public void The_synchronous_mode_the_slots_the_lag_and_the_tags_are_carried_over()
    {
        var config = ConfigOf(new()
        {
            Facts = """
                { "dynamic": { "synchronous_mode": true, "synchronous_mode_strict": true, "maximum_lag_on_failover": 4096,
                  "slots": { "barman": { "type": "physical" } } } }
                """,
            TagsOfLast = """{ "nofailover": true }""",
        });

        Assert.Equal(SynchronousMode.Protection, config.Synchronous.Mode);
        Assert.Equal(4096, config.Failover.MaxDataLoss);
        Assert.Equal(["barman"], config.Rejoin.ExternalSlots);
        Assert.Equal(["db1", "db2", "db3"], config.Nodes.Select(node => node.Name));
        Assert.Equal(["db3"], config.Nodes.Where(node => node.NoFailover).Select(node => node.Name));
    }

    [Theory]
    [InlineData("""{ "on_start": "/bin/note -v", "on_stop": "/bin/note -v", "on_role_change": "/bin/note -v" }""", "/bin/note -v", "")]
    [InlineData("""{ "on_role_change": "/bin/note" }""", "", "on_role_change")]
    [InlineData("""{ "on_start": "/a", "on_stop": "/a", "on_role_change": "/a", "on_reload": "/a" }""", "/a", "on_reload")]
    [InlineData("""{ "on_start": "/a", "on_stop": "/b", "on_role_change": "/a" }""", "", "on_start, on_stop, on_role_change")]
    public void A_callback_is_either_carried_over_or_listed(string callbacks, string carried, string omitted)
    {
        const string Warning = "these callbacks are not carried over: ";
        var hosts = new PatroniHosts { Facts = $$"""{ "callbacks": {{callbacks}} }""" };

        var warnings = Translate(hosts).Omitted.Select(check => check.Evidence);

        Assert.Equal(carried, string.Join(' ', ConfigOf(hosts).Agent.Callback));
        Assert.Equal(omitted, warnings.FirstOrDefault(text => text.StartsWith(Warning, StringComparison.Ordinal))?[Warning.Length..] ?? "");
    }

    [Theory]
    [InlineData("\"major_version\": 3")]
    [InlineData("\"scope\": \"17-main\"")]
    public void A_callback_that_would_get_other_arguments_is_not_carried_over(string fact)
    {
        var facts = $$"""{ {{fact}}, "callbacks": { "on_start": "/a", "on_stop": "/a", "on_role_change": "/a" } }""";

        Assert.Empty(ConfigOf(new() { Facts = facts }).Agent.Callback);
    }

    [Fact]
    public void A_single_endpoint_of_etcd_is_a_warning()
    {
        var hosts = new PatroniHosts { Facts = """{ "etcd": { "endpoints": ["http://10.0.0.20:2379"] } }""" };

        Assert.Contains(Translate(hosts).Omitted, check => check.Evidence.EndsWith("only http://10.0.0.20:2379", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("pgbackrest --stanza=shop archive-push %p", "shop in /etc/pgbackrest.conf")]
    [InlineData("/usr/bin/pgbackrest --config=/etc/pgbackrest/a.conf --stanza 'x' archive-push \"%p\"", "x in /etc/pgbackrest/a.conf")]
    [InlineData("pgbackrest --config=/etc/shadow --stanza=shop archive-push %p", "")]
    [InlineData("pgbackrest --config=/etc/pgbackrest/../shadow.conf --stanza=shop archive-push %p", "")]
    [InlineData("pgbackrest --stanza=$CLUSTER archive-push %p", "")]
    [InlineData("wal-g wal-push %p", "")]
    public void Only_a_stanza_in_a_usual_file_is_carried_over(string archiveCommand, string expected)
    {
        var backups = PatroniBackups.Find(archiveCommand, ["/etc/pgbackrest.conf"]);

        Assert.Equal(expected, backups is null ? "" : $"{backups.Stanza} in {backups.ConfigFile}");
    }

    [Fact]
    public void Backups_that_are_carried_over_have_no_schedule()
    {
        var lines = "archive_command=pgbackrest --stanza=main archive-push %p\nbackup_config=/etc/pgbackrest.conf";

        var backup = ConfigOf(new() { Lines = lines }).Backup;

        Assert.Equal("main", backup.Stanza);
        Assert.All([backup.FullInterval, backup.IncrementalInterval, backup.TestInterval], interval => Assert.Equal(default, interval));
    }

    private static PatroniTranslation Translate(PatroniHosts hosts) => new("shop", "shop", hosts.Members);

    private static ClusterConfig ConfigOf(PatroniHosts hosts) =>
        new ConfigDocument(Translate(hosts).Tables.ToToml(), HostTexts.ConfigFile).Config;
}
