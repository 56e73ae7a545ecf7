using PgCluster.Adapters.Archive;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class WalArchiveTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => StreamingLab.Token;

    private TestArchive Archive => field ??= new TestArchive(_lab.Root);

    public async ValueTask DisposeAsync()
    {
        Archive.Release();
        await _lab.DisposeAsync();
    }

    [Fact]
    public async Task A_promoted_standby_archives_what_its_primary_did_not()
    {
        await StartAsync("on");
        Archive.Fail();
        string[] missing = [await SwitchAsync("pg01"), await SwitchAsync("pg01")];
        await LearnAsync();
        Assert.True(ArchiveRule.CanTakeOver(await _lab["pg02"].ProbeAsync(Token), await _lab["pg01"].ProbeAsync(Token)));

        await FailOverAsync();
        await UntilArchivedAsync();
        Assert.Empty(missing.Except(Archive.Files));
        Assert.Null((await _lab["pg02"].ProbeAsync(Token)).Archive!.Gap);
    }

    [Fact]
    public async Task An_archived_segment_without_a_mark_is_not_queued_after_the_promotion()
    {
        await StartAsync("on");
        var archived = await SwitchAsync("pg01");
        await UntilArchivedAsync("pg01");
        await _lab.QueryAsync("pg01", "CREATE TABLE next_segment ()");
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT count(*) FROM pg_class");
        await LearnAsync();
        var data = _lab.Options("pg02").DataDirectory;
        File.Delete(Path.Combine(data, "pg_wal", "archive_status", archived + ".done"));

        await FailOverAsync();
        await _lab.QueryAsync("pg02", "ALTER SYSTEM SET wal_keep_size = 0");
        await _lab.QueryAsync("pg02", "SELECT pg_reload_conf()");
        await Poll.UntilAsync("a checkpoint has removed the segment", async () =>
        {
            await _lab.QueryAsync("pg02", "CHECKPOINT");
            Assert.DoesNotContain(archived, ArchiveQueue.Waiting(data));
            return !File.Exists(Path.Combine(data, "pg_wal", archived));
        });
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_file_that_the_archive_refuses_does_not_block_the_archiver(bool hasRestoreCommand, bool isCutShort)
    {
        await StartAsync("on");
        await LearnAsync();
        var twice = await SwitchAsync("pg01");
        await Poll.UntilAsync("the former primary has archived it", async () =>
            await _lab.QueryAsync("pg01", "SELECT last_archived_wal FROM pg_stat_archiver") == twice);
        Archive.Fail();
        var missing = await SwitchAsync("pg01");
        if (hasRestoreCommand)
        {
            await _lab["pg02"].Settings.SetAsync(new Dictionary<string, string> { ["restore_command"] = Archive.RestoreCommand }, Token);
        }

        await FailOverAsync();
        if (isCutShort)
        {
            await File.WriteAllTextAsync(Path.Combine(Archive.Directory, twice), "half", Token);
        }

        await _lab["pg02"].Archive.ResumeRestoreCommandAsync(TimeSpan.Zero, Token);
        await UntilArchivedAsync();
        Assert.Contains(missing, Archive.Files);
        var status = await _lab["pg02"].ProbeAsync(Token);
        Assert.Equal((false, isCutShort), (status.ArchiverFailing, status.Archive!.Gap?.Contains(twice, StringComparison.Ordinal) == true));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task The_partial_segment_of_another_promoted_node_does_not_block_the_archiver()
    {
        await StartAsync("on");
        await LearnAsync();
        await _lab.QueryAsync("pg01", "CREATE TABLE last_segment ()");
        var last = await _lab.QueryAsync("pg01", "SELECT pg_walfile_name(pg_current_wal_lsn())");
        await File.WriteAllTextAsync(Path.Combine(Archive.Directory, last + ".partial"), "other", Token);
        await _lab["pg02"].Settings.SetAsync(new Dictionary<string, string> { ["restore_command"] = Archive.RestoreCommand }, Token);

        await FailOverAsync();
        await _lab["pg02"].Archive.ResumeRestoreCommandAsync(TimeSpan.Zero, Token);
        var next = await SwitchAsync("pg02");
        await UntilArchivedAsync();

        Assert.Equal(last + ".partial", await _lab.QueryAsync("pg02", "SELECT last_failed_wal FROM pg_stat_archiver"));
        Assert.Contains(next, Archive.Files);
        Assert.Null((await _lab["pg02"].ProbeAsync(Token)).Archive!.Gap);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task An_archive_that_is_down_after_the_promotion_is_not_taken_for_one_that_refuses()
    {
        await StartAsync("on");
        Archive.Fail();
        string[] missing = [await SwitchAsync("pg01"), await SwitchAsync("pg01")];
        await LearnAsync();
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT 1");
        await _lab["pg01"].Process.KillAsync(Token);
        await _lab["pg02"].Replication.PromoteAsync(Token);
        await _lab["pg02"].ProbeAsync(Token);
        await Poll.UntilAsync("the archiver has failed repeatedly", async () =>
        {
            await _lab["pg02"].Archive.WatchInheritedWalAsync(Token);
            await SwitchAsync("pg02");
            await Task.Delay(500, Token);
            return await _lab.QueryAsync("pg02", "SELECT failed_count > 4 FROM pg_stat_archiver") == "True";
        });

        Archive.Release();
        await SwitchAsync("pg02");
        await UntilArchivedAsync();
        Assert.Empty(missing.Except(Archive.Files));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task WAL_that_the_new_primary_lacks_is_reported_as_a_gap()
    {
        await StartAsync("on");
        Archive.Fail();
        await SwitchAsync("pg01");
        var lost = await SwitchAsync("pg01");
        await SwitchAsync("pg01");
        await LearnAsync();
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT 1");
        File.Delete(Path.Combine(_lab.Options("pg02").DataDirectory, "pg_wal", lost));

        await FailOverAsync();
        Assert.Contains($"{lost} to {lost}", (await _lab["pg02"].ProbeAsync(Token)).Archive!.Gap, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("complete", false)]
    [InlineData("cut short", true)]
    [InlineData("deleted", true)]
    [InlineData("another segment", true)]
    [InlineData("of another cluster", true)]
    [InlineData("padded", true)]
    [InlineData("diverged", true)]
    [InlineData("without a page size", true)]
    public async Task A_gap_is_withdrawn_only_if_the_archive_has_all_of_its_segments(string lastCopy, bool remains)
    {
        await StartAsync("on");
        await LearnAsync();
        string[] lacking = [await CrossAsync(), await SwitchAsync("pg01"), await SwitchAsync("pg01")];
        await RemoveFromStandbyAsync(lacking);
        SegmentDamage.Apply(lastCopy, Path.Combine(Archive.Directory, lacking[^1]), Path.Combine(Archive.Directory, lacking[0]));

        Assert.Equal(remains, await RemainsAfterFailoverAsync(lacking));
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_gap_that_begins_inside_a_record_is_withdrawn_only_if_that_record_is_intact(bool isDamaged)
    {
        const int InsideTheRecord = 64;
        await StartAsync("on");
        await CrossAsync();
        await UntilArchivedAsync("pg01");
        await LearnAsync();
        var lacking = await SwitchAsync("pg01");
        await RemoveFromStandbyAsync([lacking]);
        if (isDamaged)
        {
            var bytes = await File.ReadAllBytesAsync(Path.Combine(Archive.Directory, lacking), Token);
            bytes[InsideTheRecord] ^= 1;
            await File.WriteAllBytesAsync(Path.Combine(Archive.Directory, lacking), bytes, Token);
        }

        Assert.Equal(isDamaged, await RemainsAfterFailoverAsync([lacking]));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task With_archive_mode_always_a_standby_keeps_its_own_queue()
    {
        await StartAsync("always");
        Archive.Fail();
        var missing = await SwitchAsync("pg01");
        await SwitchAsync("pg01");
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT 1");
        _lab["pg02"].Archive.RecordArchivePosition(Lsn.Parse("FF/0"));

        await FailOverAsync();
        await UntilArchivedAsync();
        Assert.Contains(missing, Archive.Files);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_shutdown_is_clean_while_archive_command_hangs_and_the_next_start_continues()
    {
        await StartAsync("on");
        Archive.Hang();
        var running = await SwitchAsync("pg01");
        await Poll.UntilAsync("archive_command runs", async () =>
            await _lab.QueryAsync("pg01", "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ArchiveCommand'") == "1");
        await _lab.QueryAsync("pg01", "CREATE TABLE last_segment ()");
        await _lab["pg01"].ProbeAsync(Token);

        Assert.True((await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token).WaitAsync(Poll.Budget, Token)).Clean);
        var waiting = ArchiveQueue.Waiting(_lab.Options("pg01").DataDirectory);
        Archive.Release();
        await Poll.UntilAsync("the command has outlived its archiver", () => Archive.Files.Contains(running));
        await _lab["pg01"].Process.StartAsync(Token);
        await UntilArchivedAsync("pg01");
        Assert.Equal(2, waiting.Intersect(Archive.Files).Count());
    }

    private Task StartAsync(string mode) =>
        _lab.StartAsync($"archive_mode = {mode}\narchive_command = '{Archive.Command}'", "pg01", "pg02");

    private Task<string> SwitchAsync(string node) => _lab.QueryAsync(node, TestArchive.SwitchSql)!;

    /// <summary>Writes a record that continues in the next segment, and returns the segment in which it begins.</summary>
    private async Task<string> CrossAsync()
    {
        var segment = await _lab.QueryAsync("pg01", "SELECT pg_walfile_name(pg_logical_emit_message(true, 'small', ''))");
        await _lab.QueryAsync(
            "pg01", "SELECT pg_logical_emit_message(true, 'large', repeat('x', pg_size_bytes(current_setting('wal_segment_size'))::int))");
        return segment!;
    }

    /// <summary>Leaves these segments only in the archive, from which the standby can restore them.</summary>
    private async Task RemoveFromStandbyAsync(string[] segments)
    {
        await UntilArchivedAsync("pg01");
        await _lab.QueryAsync("pg01", "CREATE TABLE next_segment ()");
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT count(*) FROM pg_class");
        await _lab["pg02"].Settings.SetAsync(new Dictionary<string, string> { ["restore_command"] = Archive.RestoreCommand }, Token);
        Array.ForEach(segments, name => File.Delete(Path.Combine(_lab.Options("pg02").DataDirectory, "pg_wal", name)));
    }

    /// <summary>Requires the promotion to record a gap, and tells whether it is left after the search for its segments.</summary>
    private async Task<bool> RemainsAfterFailoverAsync(string[] lacking)
    {
        await FailOverAsync();
        await _lab["pg02"].Archive.WatchInheritedWalAsync(Token);
        Assert.Contains($"{lacking[0]} to {lacking[^1]}", await ReadGapAsync(), StringComparison.Ordinal);

        // Each call looks for one segment.
        await _lab["pg02"].Archive.ResumeRestoreCommandAsync(TimeSpan.Zero, Token);
        for (var call = 0; call < lacking.Length; call++)
        {
            await _lab["pg02"].Archive.WatchInheritedWalAsync(Token);
        }

        return await ReadGapAsync() is not null;

        async Task<string?> ReadGapAsync() => (await _lab["pg02"].ProbeAsync(Token)).Archive!.Gap;
    }

    private async Task LearnAsync() =>
        _lab["pg02"].Archive.RecordArchivePosition(
            ArchiveRule.PositionFor(await _lab["pg02"].ProbeAsync(Token), await _lab["pg01"].ProbeAsync(Token))!.Value);

    private async Task FailOverAsync()
    {
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT 1");
        await _lab["pg01"].Process.KillAsync(Token);
        Archive.Release();
        await _lab["pg02"].Replication.PromoteAsync(Token);
    }

    /// <summary>Does what the agent does, until the archive position has passed all that was written before.</summary>
    private async Task UntilArchivedAsync(string node = "pg02")
    {
        var written = (await _lab[node].ProbeAsync(Token)).Lsn!.Value;
        await Poll.UntilAsync("the archiver has caught up", async () =>
        {
            await _lab[node].Archive.WatchInheritedWalAsync(Token);
            var status = await _lab[node].ProbeAsync(Token);
            return status.ArchiveBacklog == 0 && status.Archive!.Position!.Value.BytesBehind(written) < status.Archive.SegmentBytes;
        });
    }
}
