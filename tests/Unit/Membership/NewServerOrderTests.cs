using PgCluster.Engine.Access;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Node;
using PgCluster.Tests.Unit.Configuration;

namespace PgCluster.Tests.Unit.Membership;

public sealed class NewServerOrderTests
{
    private static ClusterConfig Config
    {
        get
        {
            var config = ConfigTexts.Load(ConfigTexts.ThreeNodes).Config;
            return config with
            {
                Postgres = new PostgresConfig { PasswordFile = "/pgpass", ReplicationUser = "repl\"icator" },
                Nodes = [config.Nodes[0] with { Host = "10.0.0.1", Port = 5433 }, config.Nodes[1] with { Host = "pg02.example.com" }],
                Poolers = [Pooler("a", "10.0.0.1"), Pooler("b", "fd00::7"), Pooler("c", "127.0.0.1")],
            };
        }
    }

    [Fact]
    public void HBA_rules_admit_only_local_and_configured_hosts_and_require_a_password_over_TCP() => Assert.Equal(
        [
            "local all all peer",
            "host all all 127.0.0.1/32 scram-sha-256",
            "host all all ::1/128 scram-sha-256",
            "host all all 10.0.0.1/32 scram-sha-256",
            "host all all pg02.example.com scram-sha-256",
            "host all all fd00::7/128 scram-sha-256",
            "host replication \"repl\"\"icator\" 127.0.0.1/32 scram-sha-256",
            "host replication \"repl\"\"icator\" ::1/128 scram-sha-256",
            "host replication \"repl\"\"icator\" 10.0.0.1/32 scram-sha-256",
            "host replication \"repl\"\"icator\" pg02.example.com scram-sha-256",
        ],
        NewServerAccess.Of(Config));

    [Fact]
    public void A_new_cluster_in_mode_manual_has_quorum_commit_unless_it_has_one_node()
    {
        const string Setting = "synchronous_standby_names";
        var manual = Config with { Synchronous = new() };

        Assert.Contains($"{Setting} = 'ANY 1 (\"pg01\", \"pg02\")'", SettingsOf(manual));
        Assert.DoesNotContain(
            SettingsOf(manual with { Nodes = [Config.Nodes[0]] }), line => line.StartsWith(Setting, StringComparison.Ordinal));

        static IReadOnlyList<string> SettingsOf(ClusterConfig config) =>
            NewServerOrder.For(config, config.Nodes[0], "op", "C", "UTF8").Settings;
    }

    [Fact]
    public void HBA_rules_use_trust_when_no_password_is_configured() =>
        Assert.All(
            NewServerAccess.Of(Config with { Postgres = new PostgresConfig() }),
            line => Assert.EndsWith(" trust", line, StringComparison.Ordinal));

    [Theory]
    [InlineData("127.0.0.1", true)]
    [InlineData("127.9.9.9", true)]
    [InlineData("::1", true)]
    [InlineData("localhost", true)]
    [InlineData("10.0.0.1", false)]
    [InlineData("pg01", false)]
    public void Loopback_addresses_are_recognized(string host, bool isLoopback) => Assert.Equal(isLoopback, HostPort.IsLoopback(host));

    [Theory]
    [InlineData("10.0.0.1", 2, "listen_addresses = '*'", "max_wal_senders = 10")]
    [InlineData("127.0.0.2", 2, "listen_addresses = '127.0.0.2'", "max_replication_slots = 10")]
    [InlineData("10.0.0.1", 9, "max_wal_senders = 13", "max_replication_slots = 13")]
    public void A_new_server_has_the_settings_for_streaming_replication(string host, int nodes, string one, string other)
    {
        var config =
            Config with { Nodes = [.. Enumerable.Range(0, nodes).Select(i => Config.Nodes[0] with { Name = $"pg{i}", Host = host })] };
        var order = NewServerOrder.For(config, config.Nodes[0], "id", "C", "UTF8");

        Assert.Equal(("id", "C", "UTF8"), (order.Operation, order.Locale, order.Encoding));
        Assert.Equal(NewServerAccess.Of(config), order.Access);
        Assert.Contains(one, order.Settings);
        Assert.Contains(other, order.Settings);
        Assert.Superset(
            new HashSet<string> { "port = 5433", "wal_level = replica", "hot_standby = on", "wal_log_hints = on" },
            order.Settings.ToHashSet());
    }

    private static PoolerConfig Pooler(string name, string host) => new() { Name = name, Host = host, Keeper = new HostPort(host, 1) };
}
