using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>Copies of nodes whose files lie on several disks.</summary>
public sealed class BackupLocationTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();
    private readonly Stack<string> _mounted = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Data => _lab.Options("pg02").DataDirectory;

    public async ValueTask DisposeAsync()
    {
        foreach (var point in _mounted)
        {
            await _lab["pg02"].Process.KillAsync(CancellationToken.None);
            await RunAsync("umount", "--lazy", point);
        }

        await _lab.DisposeAsync();
    }

    [Fact]
    public async Task WAL_and_tablespaces_stay_where_the_node_has_them_and_those_of_another_server_are_not_touched()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        var (theirs, ours, wal) = (MakeDirectory("their=space"), Path.Combine(_lab.Root, "our space"), Path.Combine(_lab.Root, "wal"));
        await _lab.QueryAsync("pg01", $"CREATE TABLESPACE fast LOCATION '{theirs}'");
        await _lab.QueryAsync("pg01", "CREATE TABLE t TABLESPACE fast AS SELECT generate_series(1, 1000) AS id");
        var link = "pg_tblspc/" + await _lab.QueryAsync("pg01", "SELECT oid::text FROM pg_tablespace WHERE spcname = 'fast'");
        await IsRefusedAsync("may belong to another server");
        Link(link, theirs);
        await IsRefusedAsync("also used by the server in");
        Link(link, ours);
        await IsRefusedAsync("is missing");
        MakeDirectory(ours);
        Directory.Move(Path.Combine(Data, "pg_wal"), wal);
        Link("pg_wal", wal);
        string[] strangers = [MakeDirectory("wal/archive"), MakeDirectory("our space/PG_9.6_201608131")];
        await File.WriteAllTextAsync(Path.Combine(wal, "00000009.history"), "", Token);

        await CloneAsync();
        Assert.False(File.Exists(Path.Combine(wal, "00000009.history")));
        await _lab["pg02"].Process.KillAsync(Token);
        var kept = (await CloneAsync(keepOld: true)).KeptDirectory!;

        Assert.All(strangers, directory => Assert.True(Directory.Exists(directory)));
        foreach (var (name, place) in new[] { ("pg_wal", wal), (link, ours) })
        {
            Assert.Equal(place, new FileInfo(Path.Combine(Data, name)).LinkTarget);
            Assert.Equal(Assert.Single(Directory.GetDirectories(place, "pgsql_tmp*")), new FileInfo(Path.Combine(kept, name)).LinkTarget);
            Assert.NotEmpty(Directory.GetFileSystemEntries(Path.Combine(kept, name)));
        }
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("")]
    [InlineData("pg_wal")]
    public async Task A_mount_point_is_reinitialized_even_after_an_agent_died_between_two_renames(string name)
    {
        Assert.SkipUnless(OsAccount.IsRoot, "only root can mount");
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 1000) AS id");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        var point = Path.Combine(Data, name);
        await RunAsync("mount", "--bind", point, point);
        _mounted.Push(point);
        var lost = MakeDirectory(Path.Combine(point, "lost+found"));
        var own = StreamingLab.OwnFiles(Data);
        var data = BackupLocation.OfData(Data);
        List<Rename> renames = [.. data.Out(MakeDirectory(data.Old))];
        new BackupSwap(data, PostgresLab.Account).Announce(renames);
        renames[..^2].ForEach(rename => Directory.Move(rename.From, rename.To));
        Assert.Equal(DataDirectoryState.Empty, (await _lab["pg02"].ProbeAsync(Token)).Data);

        await CloneAsync();

        Assert.Equal((own, true, true), (StreamingLab.OwnFiles(Data), MountPoints.Contains(point), Directory.Exists(lost)));
        Assert.Empty(Directory.GetDirectories(_lab.Root, "*pgcluster-clone", SearchOption.AllDirectories));

        PrivateDirectory.Create(Path.Combine(_lab.Options("pg01").DataDirectory, "lost+found"), owner: null);
        Assert.Contains("on pg01, PostgreSQL cannot read lost+found", (await PlanAsync()).Why, StringComparison.Ordinal);
        Assert.Equal(CopyObstacle.Unreadable, (await _lab.Reopen("pg01").ProbeAsync(Token)).CopyObstacle);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_swap_that_ends_after_any_rename_leaves_all_the_old_files_or_all_the_new(bool stays)
    {
        for (var (done, all) = (0, 1); done <= all; done++)
        {
            var (data, wal) =
                (new BackupLocation(MakeDirectory($"data{done}"), "", stays),
                    new BackupLocation(MakeDirectory($"wal{done}"), BackupLocation.Wal));
            (BackupLocation Place, string Name)[] files =
                [(data, "global/pg_control"), (data, "base/1"), (data, "PG_VERSION"), (wal, "000000010000000000000001")];
            foreach (var (place, name) in files)
            {
                Write(Path.Combine(place.Location, name), "old");
                Write(Path.Combine(place.Copy, name), "new");
            }

            File.CreateSymbolicLink(Path.Combine(data.Location, "server.crt"), "nowhere");
            List<Rename> renames =
            [
                .. data.Out(stays ? Directory.CreateDirectory(data.Old).FullName : data.Old),
                .. wal.Out(Directory.CreateDirectory(wal.Old).FullName), .. wal.In(), .. data.In()
            ];
            all = renames.Count;
            var swap = new BackupSwap(data, null);
            swap.Announce(renames);
            renames[..done].ForEach(rename => Directory.Move(rename.From, rename.To));
            Assert.Equal(done > 0 && done < all, swap.IsCutShort);

            swap.TakeBack();

            Assert.All(
                files, file => Assert.Equal(done == all ? "new" : "old", File.ReadAllText(Path.Combine(file.Place.Location, file.Name))));
            Assert.Equal(done == all ? null : "nowhere", new FileInfo(Path.Combine(data.Location, "server.crt")).LinkTarget);
        }

        static void Write(string path, string text)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, text);
        }
    }

    private static Task<string> RunAsync(string program, params string[] arguments) =>
        ProgramRunner.RunCheckedAsync(
            new ProgramCommand(program, arguments), Reason.MissingProgram, TimeSpan.FromMinutes(1), TimeProvider.System,
            CancellationToken.None);

    private string MakeDirectory(string name)
    {
        var path = Path.Combine(_lab.Root, name);
        PrivateDirectory.Create(path, PostgresLab.Account);
        return path;
    }

    private void Link(string name, string target)
    {
        File.Delete(Path.Combine(Data, name));
        Directory.CreateSymbolicLink(Path.Combine(Data, name), target);
    }

    private async Task<RejoinPlan> PlanAsync() =>
        RejoinRule.Decide(
            await _lab["pg02"].StandbySource.InspectAsync(_lab.Address("pg01"), Token), new RejoinOptions { CloneAnyway = true });

    private async Task IsRefusedAsync(string why)
    {
        Assert.Contains(why, (await PlanAsync()).Why, StringComparison.Ordinal);
        Assert.Contains(
            why,
            (await Assert.ThrowsAsync<PgClusterException>(
                () => _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01"), false, null, Token))).Message,
            StringComparison.Ordinal);
    }

    private async Task<RejoinResult> CloneAsync(bool keepOld = false)
    {
        Assert.Equal(RejoinMethod.Clone, (await PlanAsync()).Method);
        var result = await _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01"), keepOld, null, Token);
        await _lab.QueryAsync("pg01", "INSERT INTO t VALUES (0)");
        await _lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
        return result;
    }
}
