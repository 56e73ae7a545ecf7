using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class DataDirectoryTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private string Data => _lab.Options("pg01").DataDirectory;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task The_wal_reaches_every_flushed_position_and_none_beyond()
    {
        await _lab.StartAsync("autovacuum = off", "pg01");
        var directory = new DataDirectory("pg01", Data);

        // Records that end at every kind of place: inside a page, several pages on, and at the end of a segment.
        string[] statements =
        [
            .. Enumerable.Range(0, 40).Select(i => $"SELECT pg_logical_emit_message(true, 'x', repeat('x', {i * i * 13}))::text"),
            "SELECT pg_switch_wal()::text",
            "SELECT pg_logical_emit_message(true, 'x', 'x')::text",
        ];
        var flushed = Lsn.Zero;
        foreach (var statement in statements)
        {
            await _lab.QueryAsync("pg01", statement);
            flushed = (await _lab["pg01"].ProbeAsync(StreamingLab.Token)).FlushLsn!.Value;
            Assert.True(directory.WalReaches(1, flushed), $"{flushed} after {statement}");
        }

        await _lab["pg01"].Process.KillAsync(StreamingLab.Token);
        var end = (await _lab["pg01"].ProbeAsync(StreamingLab.Token)).Lsn!.Value;
        using var reader = new WalReader(Path.Combine(Data, "pg_wal"), new(1, []), 16 << 20, 8192);
        end = reader.FindEnd(end)!.Value;

        Assert.True(end >= flushed && directory.WalReaches(1, end));
        Assert.All([8UL, 8192UL, 16UL << 20], beyond => Assert.False(directory.WalReaches(1, new Lsn(end.Value + beyond))));
    }

    [Fact]
    public async Task The_test_write_leaves_no_file_and_names_a_directory_that_refuses_it()
    {
        await _lab.StartAsync("", "pg01");

        Assert.Null(await new DataDirectory("pg01", Data).TryWriteAsync());
        Assert.Empty(Directory.GetFiles(Data, "*pgcluster_probe*", SearchOption.AllDirectories));
        Assert.Contains("pg_wal", await new DataDirectory("pg01", Path.Combine(Data, "base")).TryWriteAsync(), StringComparison.Ordinal);
    }
}
