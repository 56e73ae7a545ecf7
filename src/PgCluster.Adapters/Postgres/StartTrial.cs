using System.Globalization;
using System.Text.Json;
using Npgsql;
using PgCluster.Adapters.Process;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Runs the agent's own command line with -C, which makes postgres read its configuration as at a start, print one setting and exit.
/// </summary>
/// <param name="configFile">The file that the agent would name; empty for the one in the data directory.</param>
internal sealed class StartTrial(LocalPostgresOptions options, string binDirectory, string configFile, OsAccount? owner, TimeProvider time)
{
    private const string RunningSql = """
        SELECT coalesce(json_object_agg(name, coalesce(reset_val, '')), '{}')::text FROM pg_settings
        WHERE name IN ('data_directory', 'config_file', 'hba_file') OR (source = 'command line' AND name <> 'stats_temp_directory')
        """;

    /// <summary>Exit code 1 means that the files have an error, and 2 that they were not found.</summary>
    internal Task<ProgramResult> ReadAsync(string setting, CancellationToken cancellationToken)
    {
        // A data directory that is still to be created cannot be named.
        var directory = Directory.Exists(options.DataDirectory)
            ? options.DataDirectory
            : Path.GetDirectoryName(configFile) ?? options.DataDirectory;
        string[] arguments =
            ["-C", setting, "-D", directory, .. PackagedServer.Arguments(PostgresBinaries.ReadMajor(directory), configFile)];
        var command = new ProgramCommand(Path.Combine(binDirectory, "postgres"), arguments)
        {
            Account = owner,
            WorkingDirectory = "/",
            Environment = new Dictionary<string, string?> { ["LC_ALL"] = "C" },
        };
        return ProgramRunner.RunAsync(command, NodeInspection.StepTimeout, time, cancellationToken);
    }

    /// <summary>Compares the server that the agent would start with the one that runs.</summary>
    /// <param name="ask">Runs a statement in the running server.</param>
    internal async Task<NextStart> CompareAsync(Func<string, Task<string?>> ask, CancellationToken cancellationToken)
    {
        var (obstacles, differences) = (new List<string>(), new List<string>());
        if (!PathAccess.CanAppend(options.LogFile, owner))
        {
            obstacles.Add($"the PostgreSQL user cannot write to the log file {options.LogFile}");
        }

        try
        {
            if (await FindObstacleAsync(cancellationToken) is { } obstacle)
            {
                return new([.. obstacles, obstacle], [], null, null);
            }

            var running = JsonElement.Parse(await ask(RunningSql) ?? "{}");
            foreach (var (name, now) in running.EnumerateObject().Select(setting => (setting.Name, setting.Value.GetString()!)))
            {
                var next = name != "config_file" ? await ReadValueAsync(name, cancellationToken)
                    : configFile.Length > 0 ? configFile
                    : Path.Combine(options.DataDirectory, "postgresql.conf");
                if (name is not ("data_directory" or "config_file" or "hba_file"))
                {
                    // Not the values: they may hold a password.
                    differences.AddRange(
                        next == now
                            ? []
                            : [$"{name} is set on the postmaster's command line and has a different value in the configuration files"]);
                }
                else if (!Posix.IsSameFile(next, now)
                    && !Posix.IsSameFile(now, new FallbackConfiguration(options.DataDirectory, null).File))
                {
                    (name == "data_directory" || !File.Exists(next) ? obstacles : differences)
                        .Add($"{name} would be {next}, but the running server uses {now}");
                }
            }

            await foreach (var unmet in Prerequisites(cancellationToken).FindObstaclesAsync())
            {
                obstacles.Add(unmet);
            }

            var unread = running.TryGetProperty("data_directory", out _) ? null : $"SQL role {options.User} is not a member of pg_monitor";
            return new(obstacles, differences, unread, null);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or PgClusterException)
        {
            return new(obstacles, differences, e.Message, null);
        }
    }

    /// <summary>Why a server with this configuration would not start, or not at the node's port; null when it would.</summary>
    internal async Task<string?> FindObstacleAsync(CancellationToken cancellationToken)
    {
        if (!File.Exists(Path.Combine(binDirectory, "postgres")))
        {
            return $"{binDirectory} (postgres.bin_directory) does not contain the postgres executable";
        }

        // With -C, postgres exits before it compares its version with that of the data directory.
        if (PostgresBinaries.ReadMajor(options.DataDirectory) is { } data && await ReadMajorAsync(cancellationToken) is { } program
            && program != data)
        {
            return string.Create(
                CultureInfo.InvariantCulture,
                $"the data directory is of PostgreSQL {data}, but {binDirectory} contains version {program}; "
                    + $"change postgres.bin_directory and restart the agent");
        }

        var port = await ReadAsync("port", cancellationToken);
        var expected = options.Port.ToString(CultureInfo.InvariantCulture);
        return port.ExitCode != 0 ? ConfigurationCheck.Summarize(port.Error)
            : port.Output.Trim() != expected ? $"the configuration files set port = {port.Output.Trim()}, but the node's port is {expected}"
            : null;
    }

    /// <summary>The same for a server that does not exist yet, which also has to listen where the other nodes connect to.</summary>
    internal async Task<string?> FindObstacleOfNewAsync(CancellationToken cancellationToken)
    {
        if (await FindObstacleAsync(cancellationToken) is { } obstacle)
        {
            return obstacle;
        }

        var addresses = (await ReadAsync("listen_addresses", cancellationToken)).Output.Trim();
        return ListenAddresses.Excludes(addresses, options.Host)
            ? $"listen_addresses is '{addresses}', so the server would not be reachable at {options.Host}"
            : null;
    }

    /// <summary>Why these programs would not start with this configuration if the data directory were of their version.</summary>
    internal async Task<List<string>> FindObstaclesOfVersionAsync(CancellationToken cancellationToken) =>
        await ReadAsync("port", cancellationToken) is { ExitCode: not 0 } rejected
            ? [ConfigurationCheck.Summarize(rejected.Error)]
            : await Prerequisites(cancellationToken).FindObstaclesAsync().ToListAsync(cancellationToken);

    private StartPrerequisites Prerequisites(CancellationToken cancellationToken) => new(
        options.DataDirectory, owner, name => ReadValueAsync(name, cancellationToken), () => FindLibraryDirectoryAsync(cancellationToken));

    private async Task<string> ReadValueAsync(string setting, CancellationToken cancellationToken) =>
        (await ReadAsync(setting, cancellationToken)).Output.TrimEnd('\n');

    private async Task<string> FindLibraryDirectoryAsync(CancellationToken cancellationToken)
    {
        var command = new ProgramCommand(Path.Combine(binDirectory, "pg_config"), ["--pkglibdir"]) { WorkingDirectory = "/" };
        return (await ProgramRunner.RunCheckedAsync(
            command with { Account = owner }, Reason.MissingProgram, NodeInspection.StepTimeout, time, cancellationToken)).Trim();
    }

    /// <summary>15 for "postgres (PostgreSQL) 15.14"; null for any other output.</summary>
    internal async Task<int?> ReadMajorAsync(CancellationToken cancellationToken)
    {
        var command = new ProgramCommand(Path.Combine(binDirectory, "postgres"), ["--version"]) { Account = owner, WorkingDirectory = "/" };
        var version = (await ProgramRunner.RunAsync(command, NodeInspection.StepTimeout, time, cancellationToken)).Output;
        var digits = string.Concat(version.Split("(PostgreSQL) ", 2)[^1].TakeWhile(char.IsAsciiDigit));
        return int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var major) ? major : null;
    }
}
