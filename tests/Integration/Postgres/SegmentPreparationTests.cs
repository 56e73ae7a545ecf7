using System.Globalization;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class SegmentPreparationTests : IAsyncDisposable
{
    private const int MiB = 1 << 20;

    private readonly PostgresLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task With_an_archive_the_segment_is_filled_once_and_logical_decoding_sees_nothing()
    {
        var options = await _lab.CreatePrimaryAsync("pg01", "archive_mode = on\narchive_command = 'true'\nwal_level = logical");
        var server = _lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "SELECT pg_create_logical_replication_slot('reader', 'test_decoding')::text");

        await server.Queries.CheckpointAsync(Token);
        var filled = await FlushedOffsetAsync(options);
        await server.Queries.CheckpointAsync(Token);

        Assert.InRange(filled, 14.8 * MiB, 15.1 * MiB);
        Assert.InRange(await FlushedOffsetAsync(options), filled, 15.1 * MiB);
        Assert.Equal("0", await PostgresLab.QueryAsync(options, "SELECT count(*) FROM pg_logical_slot_peek_changes('reader', NULL, NULL)"));
    }

    [Fact]
    public async Task Without_an_archive_a_used_segment_is_switched()
    {
        var options = await _lab.CreatePrimaryAsync("pg01");
        var server = _lab.Open(options);
        await server.Process.StartAsync(Token);
        Assert.True(await FlushedOffsetAsync(options) > 2 * MiB);

        await server.Queries.CheckpointAsync(Token);
        await server.Queries.CheckpointAsync(Token);

        Assert.InRange(await FlushedOffsetAsync(options), 0, MiB);
    }

    private static async Task<int> FlushedOffsetAsync(LocalPostgresOptions options) => int.Parse(
        (await PostgresLab.QueryAsync(options, "SELECT (pg_walfile_name_offset(pg_current_wal_flush_lsn())).file_offset"))!,
        CultureInfo.InvariantCulture);
}
