using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Node;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>A data directory like /srv/pgdata: the server's user cannot write to its parent, and its configuration is elsewhere.</summary>
public sealed class ForeignParentTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();
    private readonly PostgresLab _empty = new();
    private LocalPostgresServer? _moved;

    public ForeignParentTests() => Assert.SkipUnless(OsAccount.IsRoot, "only root can create another user's directory");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await (_moved?.Process.StopAsync(ShutdownMode.Immediate, CancellationToken.None) ?? Task.CompletedTask);
        await _lab.DisposeAsync();
        await _empty.DisposeAsync();
    }

    [Fact]
    public async Task A_data_directory_is_started_rewound_and_reinitialized_without_a_write_to_its_parent()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        var (parent, home) = (Directory.CreateDirectory(Path.Combine(_lab.Root, "srv")).FullName, Path.Combine(_lab.Root, "home"));
        var (data, config) = (Path.Combine(parent, "pgdata"), Path.Combine(_lab.Root, "main.conf"));
        PrivateDirectory.Create(home, PostgresLab.Account);
        Directory.Move(_lab.Options("pg01").DataDirectory, data);
        File.Move(Path.Combine(data, "postgresql.conf"), config);
        await File.AppendAllTextAsync(config, $"data_directory = '{data}'\nhba_file = '{data}/pg_hba.conf'\n", Token);
        _moved = _lab.Reopen("pg01", o => o with { DataDirectory = data, ConfigFile = config });
        await _moved.Process.StartAsync(Token);
        await _moved.Process.KillAsync(Token);

        // From here on only postmaster.opts names the configuration file, and the rewind removes that.
        _moved = _lab.Reopen("pg01", o => o with { DataDirectory = data, HomeDirectory = home, KeepWalLimit = 1 << 30 });
        var rewound = await _moved.StandbySource.RewindAsync(_lab.Address("pg02"), keepCopy: false, Token);
        await _moved.Process.StartAsync(Token);
        await AssertStreamsAsync();
        Assert.Equal(home, Path.GetDirectoryName(rewound.KeptDirectory));
        Assert.NotEmpty(Directory.GetFiles(rewound.KeptDirectory!));

        await _moved.Process.KillAsync(Token);
        await _moved.StandbySource.CloneAsync(_lab.Address("pg02"), keepOld: false, null, Token);
        await AssertStreamsAsync();

        Assert.Equal([data], Directory.GetFileSystemEntries(parent));
        Assert.Equal([rewound.KeptDirectory!], Directory.GetFileSystemEntries(home));
        Assert.Empty(Directory.GetDirectories(data, "pgsql_tmp*"));

        async Task AssertStreamsAsync()
        {
            await PostgresLab.ProbeUntilAsync(_moved, s => s is { State: NodeState.Running, Role: NodeRole.Standby, Timeline: 2 });
            Assert.Equal(config, await _lab.QueryAsync("pg01", "SHOW config_file"));
        }
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_new_server_is_created_even_after_an_agent_died_between_two_renames()
    {
        var options = await _empty.CreatePrimaryAsync("pg01");
        var parent = Directory.CreateDirectory(Path.Combine(_empty.Root, "srv")).FullName;
        var data = Directory.CreateDirectory(Path.Combine(parent, "pgdata")).FullName;
        PostgresLab.Account!.Own(data);
        PrivateDirectory.Create(Path.Combine(data, "lost+found"), PostgresLab.Account);
        var server = _empty.Open(options with { DataDirectory = data });
        var order = new NewServerOrder(
            "first", "C", "UTF8", [$"port = {options.Port}", "unix_socket_directories = ''"], ["host all all 127.0.0.1/32 trust"]);

        await server.Setup.MakeNewAsync(order, Token);
        var place = BackupLocation.OfData(data);
        List<Rename> renames = [.. place.In()];
        new BackupSwap(place, PostgresLab.Account).Announce(renames);
        renames[..3].ForEach(rename => Directory.Move(rename.From, rename.To));
        Assert.Equal(DataDirectoryState.Empty, (await server.ProbeAsync(Token)).Data);

        var system = await server.Setup.MakeNewAsync(order with { Operation = "second" }, Token);
        Assert.Equal([data], Directory.GetFileSystemEntries(parent));
        await server.Setup.PlaceNewAsync("second", Token);
        await server.Process.StartAsync(Token);
        var status = await server.ProbeAsync(Token);
        await server.Process.StopAsync(ShutdownMode.Immediate, Token);

        Assert.Equal((NodeState.Running, system), (status.State, status.SystemIdentifier));
        Assert.Empty(Directory.GetDirectories(data, "pgsql_tmp*"));
    }
}
