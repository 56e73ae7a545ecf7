using PgCluster.Engine.Cluster;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Health;

public sealed class SlotCheckupTests
{
    private static readonly ReplicationSlot Reports = new("reports", true, false, false) { RestartLsn = new Lsn(16 << 20) };

    [Fact]
    public void An_inactive_slot_on_a_standby_is_reported_with_its_retained_WAL_and_a_remedy()
    {
        var check = Assert.Single(
            SlotCheckup.Run(View("pg02", s => s with { Lsn = new Lsn(96 << 20), Slots = [Reports] })),
            c => c.Status == CheckStatus.Warning);
        Assert.Equal("standby pg02 has inactive slots: reports (retains 80 MiB of WAL)", check.Evidence);
        Assert.EndsWith("SELECT pg_drop_replication_slot('reports');", check.Remedy, StringComparison.Ordinal);
        Assert.DoesNotContain(
            SlotCheckup.Run(View("pg02", s => s with { Slots = [Reports with { Active = true }, Reports with { Synced = true }] })),
            c => c.Status != CheckStatus.Passed);
    }

    [Theory]
    [InlineData("15.10", "PostgreSQL 17 and later")]
    [InlineData("18.1", "consumer advances")]
    public void A_logical_slot_that_would_be_lost_is_named_for_each_standby(string version, string remedy)
    {
        var check = SlotCheckup.Run(View("pg01", s => s with { ServerVersion = version, Slots = [Reports], SlotWalKeepMegabytes = 100 }))
            .Single(c => c.Name == "LogicalSlots");
        Assert.Equal(CheckStatus.Warning, check.Status);
        Assert.Contains("pg02 lacks reports; pg03 lacks reports", check.Evidence, StringComparison.Ordinal);
        Assert.Contains(remedy, check.Remedy, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("pgcluster_pg03", false, 1_000_000, CheckStatus.Passed)]
    [InlineData("pgcluster_pg03", false, 1_000_001, CheckStatus.Warning)]
    [InlineData("pgcluster_pg03", true, 1_000_001, CheckStatus.Passed)]
    [InlineData("pgcluster_pg03", true, 50_000_001, CheckStatus.Warning)]
    [InlineData("site_b", false, 50_000_001, CheckStatus.Warning)]
    public void An_old_xmin_is_named_with_its_slot_and_node(string name, bool active, long age, CheckStatus status)
    {
        var view = View("pg02", s => s with { Slots = [new ReplicationSlot(name, false, active, false) { XminAge = age }] });
        var check = SlotCheckup.Run(view).Single(c => c.Name == "SlotHorizon");
        Assert.Equal(status, check.Status);
        Assert.Contains($"{name} on pg02", check.Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void The_copy_of_a_declared_slot_is_not_reported_as_abandoned()
    {
        var view = View("pg02", s => s with { Slots = [Reports with { Logical = false }] });
        Assert.Contains(SlotCheckup.Run(view), c => c.Status == CheckStatus.Warning);
        Assert.DoesNotContain(SlotCheckup.Run(view with { ExternalSlots = ["reports"] }), c => c.Status != CheckStatus.Passed);
    }

    private static ClusterView View(string changed, Func<PostgresStatus, PostgresStatus> change) => new()
    {
        Manager = NativeManager.Instance,
        Cluster = "c",
        Store = new StoreHealth(true, 5, []),
        Poolers = [],
        Nodes = [.. new[] { "pg01", "pg02", "pg03" }.Select(name =>
        {
            var role = name == "pg01" ? NodeRole.Primary : NodeRole.Standby;
            var server = new PostgresStatus { State = NodeState.Running, Role = role, SlotWalKeepMegabytes = 100 };
            return new NodeObservation(
                new ClusterNode { Cluster = "c", Name = name, Host = name, Port = 5432, Role = role, State = NodeState.Running },
                name == changed ? change(server) : server);
        })],
    };
}
