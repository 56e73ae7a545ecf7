using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class ReplicationSlotTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    [Trait("Run", "all")]
    public async Task A_slot_keeps_WAL_for_a_standby_that_is_away_and_without_it_the_standby_is_lost()
    {
        await _lab.StartAsync("wal_keep_size = 0\nmin_wal_size = 32MB\nmax_wal_size = 32MB", "pg01", "pg02", "pg03");
        await _lab["pg01"].Slots.EnsureSlotsAsync(["pg02"], Token);
        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01", SlotName.Of("pg02")), Token);
        await _lab.ProbeUntilAsync("pg01", s => s.Slots.Any(slot => slot is { Name: "pgcluster_pg02", Active: true }));
        await _lab.StreamsAsync("pg02");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg03"].Process.StopAsync(ShutdownMode.Fast, Token);

        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 1 AS id");
        for (var i = 0; i < 4; i++)
        {
            await _lab.QueryAsync("pg01", "SELECT pg_switch_wal()");
            await _lab.QueryAsync("pg01", $"INSERT INTO t VALUES ({i})");
            await _lab["pg01"].Queries.CheckpointAsync(Token);
        }

        await _lab["pg02"].Process.StartAsync(Token);
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT sum(id) FROM t");

        // The same absence without a slot: what it would need next is gone.
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg01"].Slots.EnsureSlotsAsync([], Token);
        for (var i = 0; i < 3; i++)
        {
            await _lab.QueryAsync("pg01", "SELECT pg_switch_wal()");
            await _lab.QueryAsync("pg01", $"INSERT INTO t VALUES ({i})");
            await _lab["pg01"].Queries.CheckpointAsync(Token);
        }

        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01", slot: ""), Token);
        await Fixtures.Poll.UntilAsync("the standby asks for WAL that is gone", async () =>
        {
            await _lab["pg02"].ProbeAsync(Token);
            return (await File.ReadAllTextAsync(_lab.Options("pg02").LogFile, Token))
                .Contains("has already been removed", StringComparison.Ordinal);
        });

        // The standby has not diverged but needs a base backup. So does a stopped one, unless it has an archive.
        var plan = await PlanAsync("pg02");
        Assert.True((plan.Method, plan.DiscardedBytes) == (RejoinMethod.Clone, 0), plan.ToString());
        Assert.Equal(RejoinMethod.Clone, (await PlanAsync("pg03")).Method);
        await File.AppendAllTextAsync(
            Path.Combine(_lab.Options("pg03").DataDirectory, "postgresql.conf"), "restore_command = 'false'\n", Token);
        Assert.Equal(RejoinMethod.Follow, (await PlanAsync("pg03")).Method);
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01", slot: ""), keepOld: false, null, Token);
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT sum(id) FROM t");
        Assert.Equal(RejoinMethod.Follow, (await PlanAsync("pg02")).Method);

        async Task<RejoinPlan> PlanAsync(string name) =>
            RejoinRule.Decide(await _lab[name].StandbySource.InspectAsync(_lab.Address("pg01"), Token), new RejoinOptions());
    }

    [Fact]
    public async Task Slots_are_created_and_dropped_with_the_nodes_and_other_slots_are_untouched()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "SELECT pg_create_physical_replication_slot('of_an_operator')");
        foreach (var name in new[] { "pg01", "pg02" })
        {
            await _lab[name].Slots.EnsureSlotsAsync(["pg-03", "pg04"], Token);
            await _lab[name].Slots.EnsureSlotsAsync(["pg04", "PG05"], Token);
            await _lab[name].Slots.EnsureSlotsAsync(["pg04", "PG05"], Token);
            Assert.Equal(
                name == "pg01" ? "of_an_operator pgcluster_pg04 pgcluster_pg05" : "pgcluster_pg04 pgcluster_pg05",
                await _lab.QueryAsync(name, "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots"));
            Assert.All(
                (await _lab[name].ProbeAsync(Token)).Slots.Where(slot => slot.Name != "of_an_operator"),
                slot => Assert.NotNull(slot.RestartLsn));
        }

        var same = await Assert.ThrowsAsync<PgClusterException>(() => _lab["pg01"].Slots.EnsureSlotsAsync(["pg-1", "pg_1"], Token));
        Assert.Equal(Reason.InvalidArgument, same.Reason);

        // One that is in use is not dropped under its standby.
        await _lab["pg01"].Slots.EnsureSlotsAsync(["pg02"], Token);
        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01", SlotName.Of("pg02")), Token);
        await _lab.ProbeUntilAsync("pg01", s => s.Slots.Any(slot => slot is { Name: "pgcluster_pg02", Active: true }));
        await _lab["pg01"].Slots.EnsureSlotsAsync([], Token);
        Assert.Contains((await _lab["pg01"].ProbeAsync(Token)).Slots, slot => slot.Name == "pgcluster_pg02");
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task The_slots_of_a_standby_move_with_those_of_its_primary()
    {
        await _lab.StartAsync("", "pg01", "pg02", "pg03");
        await _lab["pg01"].Slots.EnsureSlotsAsync(["pg02", "pg03"], Token);
        await _lab["pg02"].Slots.EnsureSlotsAsync(["pg01", "pg03"], Token);
        await _lab["pg03"].Replication.FollowAsync(_lab.Address("pg01", SlotName.Of("pg03")), Token);
        await _lab.QueryAsync("pg01", "SELECT pg_switch_wal()");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 1 AS id");
        await _lab["pg01"].Queries.CheckpointAsync(Token);
        var flushed = Lsn.Parse((await _lab.QueryAsync("pg01", "SELECT pg_current_wal_flush_lsn()::text"))!);
        var primary = await _lab.ProbeUntilAsync(
            "pg01", s => s.Slots.Any(slot => slot.Name == "pgcluster_pg03" && slot.RestartLsn >= flushed));
        await _lab.ProbeUntilAsync("pg02", s => s.ReplayLsn >= flushed);
        await _lab["pg02"].Queries.CheckpointAsync(Token);

        await _lab["pg02"].Slots.AdvanceSlotsAsync(primary.Slots, Token);

        var slots = (await _lab["pg02"].ProbeAsync(Token)).Slots.ToDictionary(slot => slot.Name, slot => slot.RestartLsn);
        Assert.Equal(primary.Slots.Single(slot => slot.Name == "pgcluster_pg03").RestartLsn, slots["pgcluster_pg03"]);

        // The primary has no slot for itself. This server retains that WAL for its own restart anyway.
        Assert.Equal(await _lab.QueryAsync("pg02", "SELECT redo_lsn FROM pg_control_checkpoint()"), slots["pgcluster_pg01"].ToString());
        await _lab["pg02"].Slots.AdvanceSlotsAsync(primary.Slots, Token);
        await _lab["pg01"].Slots.AdvanceSlotsAsync(primary.Slots, Token);
    }
}
