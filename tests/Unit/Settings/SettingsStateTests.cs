using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Settings;

public sealed class SettingsStateTests
{
    [Theory]
    [InlineData("pg02", 7L, 5)]
    [InlineData("pg01", 7L, 4)]
    [InlineData("pg02", 8L, 4)]
    [InlineData("pg02", null, 4)]
    public void A_rollout_applies_to_the_nodes_it_has_reached_while_its_lock_is_held(string node, long? held, long revision) =>
        Assert.Equal(
            revision,
            new SettingsRecord(new(4), 5) { Rollout = new(new(5), ["pg02"], 7) }
                .For(node, held is { } created ? new("/master/a", created, new("", "")) : null).Number);

    [Fact]
    public void The_stored_format_stays_readable()
    {
        const string Json = """
            {"current":{"number":2,"settings":{"cluster":{"work_mem":"8MB"},"nodes":{"pg02":{"work_mem":"4MB"}}},"access":{"revision":1,"rules":["local all all peer"],"agents":{"type":"host","method":"md5"},"replication":{"type":"hostssl","method":"cert"},"poolers":{"type":"host","method":"md5"}}},"last_number":3}
            """;

        Assert.Equal(Json, SettingsRecord.Read(new("/settings", Json, 1, 1, 1))!.ToJson());
    }

    [Fact]
    public void An_import_changes_the_value_of_no_node()
    {
        var nodes = new Dictionary<string, NodeConfiguration>
        {
            ["pg01"] = Server(("work_mem", "8MB"), ("jit", "off"), ("max_connections", "100"), ("port", "5432"), ("a.password", "x")),
            ["pg02"] = Server(("work_mem", "8MB"), ("max_connections", "200"), ("port", "5432"), ("a.password", "x")),
        };

        Assert.Equal([("", "work_mem", "8MB"), ("pg01", "jit", "off")], SettingsImport.OfAllFiles(nodes).Entries());

        static NodeConfiguration Server(params (string Name, string Value)[] values) =>
            new(0, values.ToDictionary(v => v.Name, v => new ServerSetting(v.Value, SettingSource.File) { FileValue = v.Value }), "");
    }

    [Theory]
    [InlineData(true, 50, 90, false, 50, true)]
    [InlineData(true, 50, 50, false, 50, false)]
    [InlineData(false, 90, 90, true, 50, false)]
    [InlineData(false, 90, 50, true, 50, true)]
    [InlineData(false, 90, 50, true, 70, false)]
    [InlineData(false, 90, 50, false, 50, false)]
    public void A_standby_restarts_for_the_limits_in_its_WAL_and_once_more_when_it_has_passed_them(
        bool isPaused, long running, long needed, bool isRaised, long primary, bool restarts)
    {
        var server = new PostgresStatus
        {
            Role = NodeRole.Standby, State = NodeState.Running, ReplayPaused = isPaused, HotStandbyLimits = Limit(running),
        };

        var why = LimitRestartRule.Why(
            server, new(Limit(needed), Limit(50), isRaised), new() { State = NodeState.Running, HotStandbyLimits = Limit(primary) });

        Assert.Equal(restarts, why is not null);

        static Dictionary<string, long> Limit(long value) => new() { ["max_connections"] = value };
    }

    [Fact]
    public void An_import_gives_the_primary_the_restore_command_and_leaves_ALTER_SYSTEM_alone()
    {
        var nodes = new Dictionary<string, NodeConfiguration>
        {
            ["pg01"] = new(0, new Dictionary<string, ServerSetting>
            {
                ["in_hot_standby"] = new("off", SettingSource.Default),
                ["restore_command"] = new("", SettingSource.Default),
                ["log_statement"] = new("all", SettingSource.AlterSystem) { FileValue = "all" },
            }, ""),
            ["pg02"] = new(
                0, new Dictionary<string, ServerSetting> { ["restore_command"] = new("x", SettingSource.File) { FileValue = "x" } }, ""),
        };

        Assert.Equal([("", "restore_command", "x")], SettingsImport.OfAllFiles(nodes).Entries());
    }
}
