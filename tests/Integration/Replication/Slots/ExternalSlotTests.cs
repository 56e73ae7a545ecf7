using System.Diagnostics;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Replication.Slots;

[Trait("Run", "all")]
public sealed class ExternalSlotTests(ExternalSlotLab lab) : IClassFixture<ExternalSlotLab>
{
    private const string Position = "SELECT restart_lsn::text FROM pg_replication_slots WHERE slot_name = 'barman'";

    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    [Trait("Run", "soak")]
    public async Task Pg_receivewal_misses_no_segment_over_a_planned_and_an_automatic_failover()
    {
        var folder = Directory.CreateTempSubdirectory("it-wal-").FullName;
        try
        {
            // Without this the servers would retain the WAL anyway.
            foreach (var node in lab.Config.Nodes.Select(n => n.Name))
            {
                await lab.SqlAsync(node, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
                await lab.UntilSqlAsync(node, $"({Position}) IS NOT NULL");
            }

            await ReceiveAsync("pg01", folder);
            await lab.UntilSqlAsync("pg02", $"({Position}) = '{await lab.SqlAsync("pg01", Position)}'");

            // The consumer is away while the primary changes and checkpoints pass.
            await WriteSegmentsAsync("pg01");
            await lab.FailOverWhenReadyAsync("pg02");
            await WriteSegmentsAsync("pg02");
            await ReceiveAsync("pg02", folder);
            await lab.UntilSqlAsync("pg01", $"({Position}) = '{await lab.SqlAsync("pg02", Position)}'");

            await WriteSegmentsAsync("pg02");
            await lab.WaitUntilLedAndSoundAsync();
            await lab.EndPostmasterAsync("pg02", UnixSignal.Kill);
            await Poll.UntilAsync(
                "another node is the primary", async () => await lab.PrimaryAsync() is "pg01" or "pg03", SlotQueries.Patience);
            await lab.WaitUntilLedAndSoundAsync();
            var primary = await lab.PrimaryAsync();
            await WriteSegmentsAsync(primary);
            await ReceiveAsync(primary, folder);

            int[] segments = [.. Directory.GetFiles(folder).Select(f => Path.GetFileName(f)).Where(f => f.Length == 24)
                .Select(f => Convert.ToInt32(f[16..], 16)).Distinct().Order()];
            Assert.True(segments.Length > 8, string.Join(' ', segments));
            Assert.Equal(Enumerable.Range(segments[0], segments.Length), segments);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Fact]
    public async Task An_undeclared_slot_is_named_before_a_failover()
    {
        var primary = await lab.PrimaryAsync();
        await lab.SqlAsync(primary, "SELECT pg_create_physical_replication_slot('site_b', true)::text");
        try
        {
            await Poll.UntilAsync("the plan names the slot, and no other", async () =>
                (await lab.Cluster.PrepareAsync(new FailoverRequest(), Token)).Plan.Checks
                    .Any(c => c is { Name: "UndeclaredSlots", Status: CheckStatus.Warning }
                        && c.Evidence.EndsWith(": site_b", StringComparison.Ordinal)));
            Assert.Contains(await lab.Cluster.CheckAsync(Token), c => c.Name == "UndeclaredSlots");
        }
        finally
        {
            await lab.SqlAsync(primary, "SELECT pg_drop_replication_slot('site_b')::text");
        }
    }

    private async Task WriteSegmentsAsync(string primary)
    {
        for (var i = 0; i < 2; i++)
        {
            await lab.SqlAsync(
                primary, "SELECT pg_logical_emit_message(false, 'it', '')::text", "SELECT pg_switch_wal()::text", "CHECKPOINT");
        }
    }

    /// <summary>Runs pg_receivewal until it has all segments that are complete now.</summary>
    private async Task ReceiveAsync(string primary, string folder)
    {
        await lab.SqlAsync(primary, "SELECT pg_logical_emit_message(false, 'it', '')::text", "SELECT pg_switch_wal()::text");
        var end = await lab.SqlAsync(primary, "SELECT pg_current_wal_lsn()::text");
        await lab.SqlAsync(primary, "CHECKPOINT");
        var source = $"host=127.0.0.1 port={lab.PortOf(primary)} user=postgres passfile={lab.Info.PasswordFile}";
        using var receiver = Process.Start(new ProcessStartInfo(
            Path.Combine(PostgresBinaries.Find(null), "pg_receivewal"),
            ["--dbname", source, "--slot", "barman", "--directory", folder, "--synchronous", "--no-loop", "--no-password"])
        {
            RedirectStandardError = true,
        })!;
        try
        {
            var errors = receiver.StandardError.ReadToEndAsync(Token);
            await Poll.UntilAsync(
                "pg_receivewal has caught up",
                async () => receiver.HasExited || Lsn.Parse(await lab.SqlAsync(primary, Position)) >= Lsn.Parse(end), SlotQueries.Patience);
            Assert.False(receiver.HasExited, receiver.HasExited ? await errors : "");
        }
        finally
        {
            receiver.Kill();
        }

        await lab.UntilSqlAsync(primary, "SELECT NOT active FROM pg_replication_slots WHERE slot_name = 'barman'");
    }
}
