using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Replication;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Replication.Rejoin;

/// <summary>The rules that yield a <see cref="SlotChange"/>.</summary>
public sealed class SlotChangeTests
{
    private const string Own = "pgcluster_pg02";
    private static readonly RejoinConfig Config = new() { ExternalSlots = ["barman"] };

    [Theory]
    [InlineData(NodeRole.Standby, Own, false, 0, 100, true)]
    [InlineData(NodeRole.Standby, "barman", false, 0, 100, true)]
    [InlineData(NodeRole.Standby, "undeclared", false, 0, 100, false)]
    [InlineData(NodeRole.Standby, Own, true, 0, 100, false)]
    [InlineData(NodeRole.Standby, Own, false, 0, 101, false)]
    [InlineData(NodeRole.Primary, Own, false, 59, 100, false)]
    [InlineData(NodeRole.Primary, Own, false, 60, 100, true)]
    [InlineData(NodeRole.Primary, "barman", false, 60, 100, false)]
    public void An_xmin_is_cleared_when_the_slot_is_idle_and_the_anchor_retains_its_WAL(
        NodeRole role, string name, bool active, int idleSeconds, ulong anchor, bool isCleared)
    {
        var server = Server(role, Slot(name, 100, active) with { XminAge = 5 }, Slot(SlotName.Anchor, anchor));
        var changes = SlotHorizon.Changes(Config, server, _ => TimeSpan.FromSeconds(idleSeconds));
        Assert.Equal(isCleared, changes.Contains(new SlotChange.ClearXmin(name)));
    }

    [Fact]
    public void The_anchor_trails_the_slowest_slot_for_as_long_as_any_slot_has_an_xmin()
    {
        var (feeding, slow) = (Slot(Own, 900, active: true) with { XminAge = 0 }, Slot("pgcluster_pg03", 500));
        Assert.Empty(Changes(slow));
        Assert.Equal([new SlotChange.Create(SlotName.Anchor)], Changes(feeding, slow));
        Assert.Equal([new SlotChange.Advance(SlotName.Anchor, new Lsn(500))], Changes(feeding, slow, Slot(SlotName.Anchor, 100)));
        Assert.Equal([new SlotChange.Drop(SlotName.Anchor)], Changes(feeding, Slot(SlotName.Anchor, null)));
        Assert.Equal([new SlotChange.Drop(SlotName.Anchor)], Changes(slow, Slot(SlotName.Anchor, 100)));

        static IEnumerable<SlotChange> Changes(params ReplicationSlot[] slots) =>
            SlotHorizon.Changes(Config, Server(NodeRole.Primary, slots), _ => TimeSpan.Zero);
    }

    [Fact]
    public void The_primary_has_every_external_slot_and_never_advances_one()
    {
        Assert.Equal([new SlotChange.Create("barman")], ExternalSlots.Changes(Config, Server(NodeRole.Primary), null));
        Assert.Empty(ExternalSlots.Changes(Config, Server(NodeRole.Primary, Slot("barman", 1)), null));
        Assert.Equal(
            [new SlotChange.Drop("barman"), new SlotChange.Create("barman")],
            ExternalSlots.Changes(Config, Server(NodeRole.Primary, Slot("barman", null)), null));
    }

    [Fact]
    public void A_copy_of_an_external_slot_follows_the_original()
    {
        var standby = Server(NodeRole.Standby, Slot("barman", 100));
        Assert.Empty(ExternalSlots.Changes(Config, Server(NodeRole.Standby), []));
        Assert.Equal([new SlotChange.Create("barman")], ExternalSlots.Changes(Config, Server(NodeRole.Standby), [Slot("barman", 200)]));
        Assert.Equal([new SlotChange.Advance("barman", new Lsn(200))], ExternalSlots.Changes(Config, standby, [Slot("barman", 200)]));
        Assert.Empty(ExternalSlots.Changes(Config, standby, [Slot("barman", 50)]));
        Assert.Equal([new SlotChange.Advance("barman", new Lsn(5000))], ExternalSlots.Changes(Config, standby, []));
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData(1000L, false)]
    [InlineData(2047L, false)]
    [InlineData(2048L, true)]
    public void An_external_slot_is_lost_when_its_copy_starts_in_a_later_segment(long? copy, bool isLost)
    {
        var primary = Server(NodeRole.Primary, Slot("barman", 1024)) with
        {
            ReplicationSettings = new Dictionary<string, string> { ["wal_segment_size"] = "1024" },
        };
        Assert.Equal(isLost, ExternalSlots.LostWith(primary, Server(NodeRole.Standby, Slot("barman", (ulong?)copy)), ["barman"]).Count > 0);
    }

    [Theory]
    [InlineData(true, 300, true)]
    [InlineData(true, 301, false)]
    [InlineData(false, 300, false)]
    public void The_leader_drops_a_former_slot_when_the_new_one_retains_the_standbys_WAL(bool active, ulong from, bool isDropped)
    {
        var primary = Server(NodeRole.Primary, Slot("old", 100), Slot(Own, from, active)) with
        {
            Standbys = [new ReplicationPeer("pg02", "streaming", SyncState.Async, null, new Lsn(300), null)],
        };
        Assert.Equal(isDropped, FormerSlotRule.Changes([new FormerSlot("old", "pg02")], "pg01", primary, null).Any());
    }

    [Fact]
    public void A_standby_drops_its_copy_of_a_former_slot_after_the_leader_and_only_on_the_day_of_the_adoption()
    {
        var adopted = DateTimeOffset.UnixEpoch;
        var cluster = ClusterRecord.FromJson(
            new ClusterRecord("7", "c", adopted, "me") { FormerSlots = [new("old", "pg02")] }.ToJson());
        var (former, standby) = (FormerSlotRule.Pending(cluster, adopted.AddHours(23)), Server(NodeRole.Standby, Slot("old", 100)));

        Assert.Empty(FormerSlotRule.Changes(former, "pg03", standby, [Slot("old", 100)]));
        Assert.Equal([new SlotChange.Drop("old")], FormerSlotRule.Changes(former, "pg03", standby, []));
        Assert.Empty(FormerSlotRule.Pending(cluster, adopted.AddHours(25)));
    }

    [Theory]
    [InlineData(NodeRole.Standby, "cdc", true, false, false, true, true)]
    [InlineData(NodeRole.Primary, "cdc", true, false, false, true, false)]
    [InlineData(NodeRole.Standby, "other", true, false, false, true, false)]
    [InlineData(NodeRole.Standby, "cdc", false, false, false, true, false)]
    [InlineData(NodeRole.Standby, "cdc", true, true, false, true, false)]
    [InlineData(NodeRole.Standby, "cdc", true, false, true, true, false)]
    [InlineData(NodeRole.Standby, "cdc", true, false, false, false, false)]
    public void Only_a_standby_with_a_leader_drops_an_idle_copy_of_a_logical_slot_that_is_not_synchronized(
        NodeRole role, string name, bool logical, bool active, bool synced, bool hasLeader, bool isDropped)
    {
        var adopted = DateTimeOffset.UnixEpoch;
        var cluster = ClusterRecord.FromJson(new ClusterRecord("7", "c", adopted, "me") { CopiedSlots = ["cdc"] }.ToJson());
        var server = Server(role, new ReplicationSlot(name, logical, active, synced));

        var changes = FormerSlotRule.ChangesOfCopies(FormerSlotRule.PendingCopies(cluster, adopted), server, hasLeader ? [] : null);

        Assert.Equal(isDropped ? [new SlotChange.DropCopy("cdc")] : [], changes);
        Assert.Empty(FormerSlotRule.PendingCopies(cluster, adopted.AddHours(25)));
    }

    private static PostgresStatus Server(NodeRole role, params ReplicationSlot[] slots) =>
        new() { State = NodeState.Running, Role = role, ReplayLsn = new Lsn(5000), Slots = slots };

    private static ReplicationSlot Slot(string name, ulong? from, bool active = false) =>
        new(name, false, active, false) { RestartLsn = from is { } lsn ? new Lsn(lsn) : null };
}
