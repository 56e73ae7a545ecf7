using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Integration.Postgres;

[Trait("Run", "all")]
public sealed class CopiedSlotTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_copy_of_a_logical_slot_is_dropped_on_a_standby_and_the_original_never()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("wal_level = logical\nhot_standby_feedback = on", "pg01", "pg02");
        await lab.QueryAsync("pg01", "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')::text");

        // Like Patroni, copy the slot's file, and restart the standby.
        await lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        NodeFiles.Copy(
            lab.Options("pg01").DataDirectory, ["pg_replslot/cdc/state"], lab.Options("pg02").DataDirectory, PostgresLab.Account);
        await lab["pg02"].Process.StartAsync(Token);
        var standby = await lab.ProbeUntilAsync("pg02", s => s.Slots.Any(slot => slot.Logical));
        var change = Assert.Single(FormerSlotRule.ChangesOfCopies(["cdc"], standby, leaderSlots: []));

        Assert.False(await lab["pg01"].Slots.ChangeSlotAsync(change, Token));
        Assert.True(await lab["pg02"].Slots.ChangeSlotAsync(change, Token));
        Assert.Equal("0", await lab.QueryAsync("pg02", "SELECT count(*)::text FROM pg_replication_slots"));
        Assert.Equal("cdc", await lab.QueryAsync("pg01", "SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'logical'"));
    }
}
