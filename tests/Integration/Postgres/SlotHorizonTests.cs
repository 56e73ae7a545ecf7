using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Replication;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

[Trait("Run", "all")]
public sealed class SlotHorizonTests
{
    private static readonly string Own = SlotName.Of("pg02");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_slot_of_an_absent_standby_releases_its_rows_and_keeps_its_WAL()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync(
            "hot_standby_feedback = on\nautovacuum = off\nwal_keep_size = 0\nmin_wal_size = 32MB\nmax_wal_size = 32MB", "pg01", "pg02");
        await lab["pg01"].Slots.EnsureSlotsAsync(["pg02"], Token);
        await lab["pg02"].Replication.FollowAsync(lab.Address("pg01", Own), Token);
        await lab.ProbeUntilAsync("pg01", s => s.Slots.Any(slot => slot is { Active: true, XminAge: not null }));
        await ApplyAsync(TimeSpan.Zero);
        await lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        var before = (await lab.ProbeUntilAsync("pg01", s => !s.Slots.Any(slot => slot.Active))).Slots.Single(s => s.Name == Own);

        // A slot that was created now would start several segments too late.
        await lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 1000) AS id");
        await lab.QueryAsync("pg01", "DELETE FROM t");
        await WriteSegmentsAsync();
        await ApplyAsync(TimeSpan.Zero);
        Assert.NotEqual("0", await VacuumAsync());

        await ApplyAsync(SlotHorizon.Grace);
        await ApplyAsync(SlotHorizon.Grace);

        Assert.Equal([before with { XminAge = null }], (await lab["pg01"].ProbeAsync(Token)).Slots);
        Assert.Equal("0", await VacuumAsync());
        await WriteSegmentsAsync();
        await lab["pg02"].Process.StartAsync(Token);
        await lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);

        async Task ApplyAsync(TimeSpan idle)
        {
            foreach (var change in SlotHorizon.Changes(new RejoinConfig(), await lab["pg01"].ProbeAsync(Token), _ => idle))
            {
                Assert.True(await lab["pg01"].Slots.ChangeSlotAsync(change, Token), change.ToString());
            }
        }

        async Task WriteSegmentsAsync()
        {
            for (var i = 0; i < 3; i++)
            {
                await lab.QueryAsync("pg01", "SELECT pg_switch_wal()");
                await lab["pg01"].Queries.CheckpointAsync(Token);
            }
        }

        async Task<string?> VacuumAsync()
        {
            await lab.QueryAsync("pg01", "VACUUM t");
            return await lab.QueryAsync("pg01", "SELECT pg_relation_size('t')::text");
        }
    }

    [Fact]
    public async Task Slot_synchronization_waits_for_wal_level_so_that_a_standby_of_17_5_stays_up()
    {
        await using var lab = new StreamingLab(await PostgresVersion.GetAsync(17, "postgresql=17.5"));
        await lab.StartAsync("wal_level = replica", "pg01", "pg02");
        await lab.QueryAsync("pg01", "ALTER SYSTEM SET wal_level = logical");
        await RestartAsync("pg01");
        await lab["pg01"].Slots.EnsureSlotsAsync(["pg02"], Token);
        await lab.QueryAsync("pg01", "SELECT pg_create_logical_replication_slot('reports', 'pgoutput', failover => true)::text");
        await lab["pg02"].Replication.FollowAsync(lab.Address("pg01", Own), Token);
        await lab.ProbeUntilAsync("pg02", s => s.State == NodeState.Running && s.UpstreamSlot == Own);

        await ApplyAsync();

        // The reload has been processed when the setting is pending.
        var standby = await lab.ProbeUntilAsync("pg02", s => s.PendingSettings.Any(p => p.Name == "wal_level") || s.PostmasterPid == 0);
        Assert.Equal((NodeState.Running, "off"), (standby.State, standby.ReplicationSettings.GetValueOrDefault("sync_replication_slots")));
        await RestartAsync("pg02");
        await ApplyAsync();
        await Poll.UntilAsync("the standby has a copy of the slot", async () =>
            await lab.QueryAsync("pg02", "SELECT slot_name::text FROM pg_replication_slots WHERE synced") == "reports");

        async Task ApplyAsync() => await lab["pg02"].Settings.SetAsync(
            LogicalSlots.MissingSettings(
                new ClusterConfig { Name = "c" }, await lab["pg02"].ProbeAsync(Token), (await lab["pg01"].ProbeAsync(Token)).Slots),
            Token);

        async Task RestartAsync(string name)
        {
            await lab[name].Process.StopAsync(ShutdownMode.Fast, Token);
            await lab[name].Process.StartAsync(Token);
        }
    }
}
