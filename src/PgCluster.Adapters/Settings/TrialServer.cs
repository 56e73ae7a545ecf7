using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Settings;

/// <summary>A <see cref="TemporaryServer"/> with no data, and with a variant of the node's configuration.</summary>
internal sealed class TrialServer(ServerInstance server) : IAsyncDisposable
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(60);

    private readonly TemporaryServer _temporary = new(server, "trial", null) { User = "postgres", Lifetime = Lifetime };

    /// <summary>Next to the real file, because include directives are relative to it.</summary>
    private string ConfigFile => Path.Combine(Path.GetDirectoryName(server.MainConfigFile)!, $".{Path.GetFileName(_temporary.Home)}");

    /// <param name="configuration">Null for PostgreSQL's defaults, without the settings of ALTER SYSTEM.</param>
    internal async Task CreateAsync(byte[]? configuration, CancellationToken cancellationToken)
    {
        await EmptyDataDirectory.CreateAsync(server, _temporary, Lifetime, cancellationToken);
        DurableFile.Write(ConfigFile, configuration ?? [], ServerInstance.PrivateFile, server.Owner);
        if (configuration is not null)
        {
            ServerSettings.CopyTo(_temporary.DataDirectory, server);
        }
    }

    internal void WriteAccessFile(IEnumerable<string> rules) => _temporary.WriteAccessFile(rules);

    internal void WriteMapFile(IEnumerable<string> lines) => _temporary.WriteMapFile(lines);

    /// <summary>A setting as the server would start with it.</summary>
    /// <exception cref="TrialServerException">The configuration has an error.</exception>
    internal async Task<string> ReadAsync(string name, CancellationToken cancellationToken)
    {
        // Before it computes shared_memory_size, PostgreSQL loads the certificate, whose path may be relative to the real data directory.
        string[] tls = name == "ssl" ? [] : ["--ssl=off"];
        var result = await ProgramRunner.RunAsync(
            _temporary.Command("postgres", ["-C", name, .. _temporary.Arguments(ConfigFile), .. tls]),
            Lifetime, server.Time, cancellationToken);
        return result.ExitCode == 0 ? result.Output.Trim() : throw Failure(result.Error);
    }

    /// <summary>Starts the server, and passes a session to <paramref name="use"/>.</summary>
    /// <exception cref="TrialServerException">The server does not start.</exception>
    internal async Task<T> RunAsync<T>(
        IReadOnlyList<string> arguments, Func<NpgsqlConnection, Task<T>> use, CancellationToken cancellationToken)
    {
        await _temporary.StartAsync(ConfigFile, [.. arguments, "--fsync=off"], [], cancellationToken);
        if (!await _temporary.WaitUntilAsync(() => Task.FromResult(_temporary.IsReady), cancellationToken))
        {
            throw Failure(_temporary.Log);
        }

        await LogInAsApplicationAsync(cancellationToken);
        await using var connection = await _temporary.OpenAsync("postgres", cancellationToken);
        return await use(connection);
    }

    public async ValueTask DisposeAsync()
    {
        await _temporary.DisposeAsync();
        using var rights = FileSystemIdentity.Of(server.Owner);
        File.Delete(ConfigFile);
    }

    /// <summary>
    /// Logs in with the server's own defaults. An <see cref="OwnSession"/> overrides some settings, and would hide a value that refuses
    /// every other session.
    /// </summary>
    private async Task LogInAsApplicationAsync(CancellationToken cancellationToken)
    {
        await using var sql = new PostgresConnection(_temporary.LoginTo("postgres"), server.Time, server.Logger, asApplication: []);
        await using var session = await sql.OpenAsync(cancellationToken);
    }

    private TrialServerException Failure(string log) => new(ConfigurationCheck.Summarize(log)
        .Replace($"configuration file \"{ConfigFile}\" contains errors: ", "", StringComparison.Ordinal)
        .Replace(_temporary.DataDirectory, server.Options.DataDirectory, StringComparison.Ordinal)
        .Replace(ConfigFile, server.MainConfigFile, StringComparison.Ordinal));
}

/// <summary>The server program rejected the configuration. The message is PostgreSQL's.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1032", Justification = "It never leaves the adapter.")]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1064", Justification = "It never leaves the adapter.")]
internal sealed class TrialServerException(string message) : Exception(message);
