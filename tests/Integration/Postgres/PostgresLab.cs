using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using PgCluster.Adapters.Guard;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>Real servers in a directory of their own; gone without a trace when disposed.</summary>
public sealed class PostgresLab : IAsyncDisposable
{
    private static readonly TimeSpan ProgramTimeout = TimeSpan.FromSeconds(60);

    private readonly LoopbackPorts _ports = new();
    private readonly List<LocalPostgresServer> _servers = [];
    private readonly List<string> _dataDirectories = [];

    private readonly Lazy<string> _root = new(MakeRoot);

    public string Root => _root.Value;

    internal static OsAccount? Account { get; } = OsAccount.IsRoot ? OsAccount.Find("postgres") : null;

    /// <summary>Programs of another version than the machine's newest, which may lack those of a client; null for the machine's.</summary>
    public string? OtherBinaries { get; init; }

    /// <summary>True for servers that have nothing in common with those of other labs.</summary>
    public bool IsForeign { get; init; }

    private string Bin => OtherBinaries ?? PostgresBinaries.Find(null);

    /// <summary>Options of a new server: a primary made by initdb, not started.</summary>
    internal async Task<LocalPostgresOptions> CreatePrimaryAsync(string name, string extraSettings = "")
    {
        var options = NewOptions(name);
        await (OtherBinaries is null && !IsForeign
            ? DataTemplate.CopyAsync(options.DataDirectory)
            : RunAsync("initdb", "-D", options.DataDirectory, "-U", "postgres", "-A", "trust", "--no-sync"));
        DurableFile.Write(
            Path.Combine(options.DataDirectory, "postgresql.conf"),
            $"""
            listen_addresses = '127.0.0.1'
            unix_socket_directories = ''
            wal_level = replica
            wal_log_hints = on
            wal_retrieve_retry_interval = 200ms
            wal_keep_size = 256MB
            shared_buffers = 16MB
            dynamic_shared_memory_type = mmap
            port = {options.Port.ToString(CultureInfo.InvariantCulture)}
            {extraSettings}

            """,
            UnixFileMode.UserRead | UnixFileMode.UserWrite,
            Account);
        return options;
    }

    /// <summary>
    /// Options of a new standby on its own port. It starts from the source's initial state and streams all later changes.
    /// </summary>
    internal async Task<LocalPostgresOptions> CreateBackupAsync(string name, LocalPostgresOptions source)
    {
        var options = NewOptions(name);
        if (OtherBinaries is not null || IsForeign)
        {
            return await CreateCopyAsync(options, source);
        }

        await DataTemplate.CopyAsync(options.DataDirectory);
        return await SetPortAsync(options, source);
    }

    /// <summary>A copy of a server that is stopped for it: where there is no template.</summary>
    private async Task<LocalPostgresOptions> CreateCopyAsync(LocalPostgresOptions options, LocalPostgresOptions source)
    {
        var server = Open(source);
        await server.Process.StopAsync(ShutdownMode.Fast, TestContext.Current.CancellationToken);
        await ProgramRunner.RunCheckedAsync(
            new ProgramCommand("cp", ["-a", source.DataDirectory, options.DataDirectory]),
            Reason.PlaygroundFailed, ProgramTimeout, TimeProvider.System, TestContext.Current.CancellationToken);
        await server.Process.StartAsync(TestContext.Current.CancellationToken);
        return await SetPortAsync(options, source);
    }

    private static async Task<LocalPostgresOptions> SetPortAsync(LocalPostgresOptions options, LocalPostgresOptions source)
    {
        var conf = Path.Combine(options.DataDirectory, "postgresql.conf");
        var text =
            (await File.ReadAllTextAsync(Path.Combine(source.DataDirectory, "postgresql.conf"), TestContext.Current.CancellationToken))
                .Replace(
                    $"port = {source.Port}", $"port = {options.Port}", StringComparison.Ordinal);
        DurableFile.Write(conf, text, UnixFileMode.UserRead | UnixFileMode.UserWrite, Account);
        return options;
    }

    internal LocalPostgresServer Open(LocalPostgresOptions options, ProcessIdentity? postmaster = null)
    {
        var server = new LocalPostgresServer(options, TimeProvider.System, NullLogger<LocalPostgresServer>.Instance, postmaster);
        _servers.Add(server);
        return server;
    }

    internal static async Task<string?> QueryAsync(LocalPostgresOptions options, string sql)
    {
        await using var connection = await ConnectAsync(options, "test");
        await using var command = new NpgsqlCommand(sql, connection);
        return Convert.ToString(await command.ExecuteScalarAsync(TestContext.Current.CancellationToken), CultureInfo.InvariantCulture);
    }

    internal static async Task<NpgsqlConnection> ConnectAsync(LocalPostgresOptions options, string application)
    {
        var connection = new NpgsqlConnection(new NpgsqlConnectionStringBuilder
        {
            Host = options.Host,
            Port = options.Port,
            Username = "postgres",
            Database = options.Database,
            ApplicationName = application,
            Pooling = false,
        }.ConnectionString);
        await connection.OpenAsync(TestContext.Current.CancellationToken);
        return connection;
    }

    /// <summary>Probes until the status is as wanted; fails with the last one when it is not in time.</summary>
    internal static async Task<PostgresStatus> ProbeUntilAsync(LocalPostgresServer server, Func<PostgresStatus, bool> isWanted)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (true)
        {
            var status = await server.ProbeAsync(TestContext.Current.CancellationToken);
            if (isWanted(status))
            {
                return status;
            }

            Assert.True(TimeProvider.System.GetElapsedTime(began) < Poll.Budget, $"still {status}");
            await Task.Delay(Poll.NextLook(TimeProvider.System.GetElapsedTime(began)), TestContext.Current.CancellationToken);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers)
        {
            await server.DisposeAsync();
        }

        foreach (var directory in _dataDirectories)
        {
            await StopWatchdogAsync(directory);
            var memory = PostmasterFile.Read(directory);
            var began = TimeProvider.System.GetTimestamp();
            while (DataDirectoryProcesses.FindAll(directory) is { Count: > 0 } left)
            {
                Assert.True(
                    TimeProvider.System.GetElapsedTime(began) < TimeSpan.FromSeconds(20), $"{directory}: {string.Join(' ', left)} left");
                foreach (var process in left)
                {
                    process.Signal(UnixSignal.Continue);
                    process.Signal(UnixSignal.Kill);
                }

                await Task.Delay(5, CancellationToken.None);
            }

            if (memory is not null)
            {
                SharedMemory.RemoveAbandoned(memory.SharedMemoryId, memory.Pid);
            }
        }

        _ports.Dispose();
        if (_root.IsValueCreated)
        {
            Directory.Delete(Root, recursive: true);
        }
    }

    /// <summary>A software watchdog writes to the data directory after it has killed the server.</summary>
    private static async Task StopWatchdogAsync(string dataDirectory)
    {
        using var file = SoftwareWatchdogFile.OpenLegacyIfInUse(dataDirectory);
        if (file?.Guard is { } watchdog && watchdog.Pid != Environment.ProcessId && watchdog.Signal(UnixSignal.Kill))
        {
            await watchdog.WaitForExitAsync(TimeProvider.System, CancellationToken.None);
        }
    }

    private static string MakeRoot()
    {
        var root = ServerFolders.Create("lab");
        Account?.Own(root);
        return root;
    }

    private LocalPostgresOptions NewOptions(string name)
    {
        var directory = Path.Combine(Root, name);
        _dataDirectories.Add(directory);
        return new LocalPostgresOptions
        {
            NodeName = name,
            Port = _ports.Take(),
            DataDirectory = directory,
            BinDirectory = OtherBinaries ?? "",
            LogFile = Path.Combine(Root, name + ".log"),
        };
    }

    private async Task RunAsync(string program, params string[] arguments) =>
        await ProgramRunner.RunCheckedAsync(
            new ProgramCommand(Path.Combine(Bin, program), arguments) { Account = Account, WorkingDirectory = Root },
            Reason.PlaygroundFailed, ProgramTimeout, TimeProvider.System, TestContext.Current.CancellationToken);
}
