using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// An empty, temporary server with a variant of the real server's configuration. It listens only on a socket in its private directory,
/// and never archives.
/// </summary>
internal sealed class ScratchServer(ServerInstance server) : IDisposable
{
    private const string Superuser = "postgres";

    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly string _directory = Directory.CreateTempSubdirectory("pgcluster-trial-").FullName;

    private string Data => Path.Combine(_directory, "data");

    private string AccessFile => Path.Combine(Data, "pg_hba.conf");

    /// <summary>Next to the real file, because include directives are relative to it.</summary>
    private string ConfigFile => Path.Combine(Path.GetDirectoryName(server.MainConfigFile)!, $".{Path.GetFileName(_directory)}");

    private string[] Arguments =>
    [
        "-D", Data, .. PackagedServer.Arguments(PostgresBinaries.ReadMajor(server.Options.DataDirectory), ConfigFile),
        $"--data_directory={Data}", $"--hba_file={AccessFile}", $"--ident_file={Data}/pg_ident.conf",
        $"--external_pid_file={_directory}/pid",
        "--lc_messages=C", "--logging_collector=off", "--log_destination=stderr",
    ];

    internal async Task CreateAsync(byte[] configuration, CancellationToken cancellationToken)
    {
        server.Owner?.Own(_directory);

        // The limits of min_wal_size and max_wal_size depend on the size of a WAL segment.
        var segment = Directory.EnumerateFiles(server.InData("pg_wal"), "????????????????????????").Select(file => new FileInfo(file))
            .Select(file => file.Exists ? file.Length >> 20 : 0).DefaultIfEmpty(16).Max();
        await ProgramRunner.RunCheckedAsync(
            Command(
                Program("initdb"),
                [
                    "--pgdata=" + Data, "--username=" + Superuser, "--auth=trust", "--no-locale", "--encoding=UTF8", "--no-sync",
                    string.Create(CultureInfo.InvariantCulture, $"--wal-segsize={segment}"),
                ]),
            Reason.PostgresUnavailable, Lifetime, server.Time, cancellationToken);
        DurableFile.Write(ConfigFile, configuration, ServerInstance.PrivateFile, server.Owner);
        var alterSystem = new ManagedFile(server.InData(ServerSettings.FileName), server.Owner, server.Time);
        DurableFile.Write(Path.Combine(Data, ServerSettings.FileName), alterSystem.Bytes, ServerInstance.PrivateFile, server.Owner);
    }

    internal void WriteAccessFile(string text) => DurableFile.Write(AccessFile, text + "\n", ServerInstance.PrivateFile, server.Owner);

    /// <summary>A setting as the server would start with it.</summary>
    /// <exception cref="ScratchServerException">The configuration has an error.</exception>
    internal async Task<string> ReadAsync(string name, CancellationToken cancellationToken)
    {
        var result = await ProgramRunner.RunAsync(
            Command(Program("postgres"), ["-C", name, .. Arguments]), Lifetime, server.Time, cancellationToken);
        return result.ExitCode == 0 ? result.Output.Trim() : throw Failure(result);
    }

    /// <summary>Starts the server, passes a session to <paramref name="use"/>, and stops the server.</summary>
    /// <exception cref="ScratchServerException">The server does not start.</exception>
    internal async Task<T> RunAsync<T>(
        IReadOnlyList<string> arguments, Func<NpgsqlConnection, Task<T>> use, CancellationToken cancellationToken)
    {
        // timeout(1) ends the server even if the agent is killed.
        var exit = ProgramRunner.RunAsync(
            Command(
                "timeout",
                [
                    "--signal=QUIT", Lifetime.TotalSeconds.ToString(CultureInfo.InvariantCulture), Program("postgres"),
                    .. Arguments, .. arguments, "--listen_addresses=", $"--unix_socket_directories={_directory}",
                    "--unix_socket_permissions=0700", "--archive_mode=off", "--fsync=off", "--synchronous_standby_names=",
                ]),
            Lifetime * 2, server.Time, CancellationToken.None);
        try
        {
            PostmasterFile? postmaster;
            while ((postmaster = PostmasterFile.Read(Data)) is not { Status: "ready" })
            {
                await (exit.IsCompleted ? throw Failure(await exit) : Task.Delay(PollInterval, server.Time, cancellationToken));
            }

            var options = server.Options with
            {
                Host = _directory, Port = postmaster.Port, User = Superuser, Database = "postgres", ConnectTimeout = Lifetime,
            };
            await using var sql = new PostgresConnection(options, server.Time, server.Logger);
            await using var connection = await sql.OpenAsync(cancellationToken);
            return await use(connection);
        }
        finally
        {
            while (!exit.IsCompleted)
            {
                ProcessIdentity.Find(PostmasterFile.Read(Data)?.Pid ?? 0)?.Signal(UnixSignal.Quit);
                await Task.WhenAny(exit, Task.Delay(PollInterval * 10, server.Time, CancellationToken.None));
            }
        }
    }

    public void Dispose()
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        File.Delete(ConfigFile);
        Directory.Delete(_directory, recursive: true);
    }

    private ScratchServerException Failure(ProgramResult result) => new(ConfigurationCheck.Summarize(result.Error)
        .Replace($"configuration file \"{ConfigFile}\" contains errors: ", "", StringComparison.Ordinal)
        .Replace(ConfigFile, server.MainConfigFile, StringComparison.Ordinal));

    private string Program(string name) => Path.Combine(server.FindBinDirectory(), name);

    private ProgramCommand Command(string program, IReadOnlyList<string> arguments) => new(program, arguments)
    {
        Account = server.Owner,
        WorkingDirectory = "/",
        Environment = new Dictionary<string, string?> { ["LC_ALL"] = "C", ["NOTIFY_SOCKET"] = null },
    };
}

/// <summary>The server program rejected the configuration. The message is PostgreSQL's.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1032", Justification = "It never leaves the adapter.")]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1064", Justification = "It never leaves the adapter.")]
internal sealed class ScratchServerException(string message) : Exception(message);
