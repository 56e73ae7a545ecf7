using System.Globalization;
using System.Text.RegularExpressions;
using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Adapters.Settings;

/// <summary>
/// Tests a revision of the cluster's settings on a temporary server, with this node's own programs, libraries and files. Only a start and a
/// login find every mistake: a missing library in session_preload_libraries, for example, lets the server start and then refuses every
/// session.
/// </summary>
internal sealed partial class ConfigurationTrial(ServerInstance server, ManagedFiles files)
{
    private const string AccessErrorSql =
        "SELECT min(line_number || ' ' || coalesce(error, 'invalid rule')) FROM pg_hba_file_rules WHERE type IS NULL";

    // Finds the settings of modules (names with a dot) that the server rejects. A start only warns of such a line, but every later reload
    // reports an error.
    private const string RefusedCustomSql =
        "SELECT string_agg(name, ', ') FROM pg_file_settings WHERE error IS NOT NULL AND name LIKE '%.%'";

    internal static readonly string[] TlsFiles = ["ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_dh_params_file"];

    /// <summary>Further tests on a server that has accepted the configuration.</summary>
    internal Func<NpgsqlConnection, Task>? OnStarted { get; init; }

    internal async Task<SettingsTrial> RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var accessFile = files.Access is null ? null : await server.ReadConfiguredAsync("hba_file", cancellationToken);
            var mapFile = files.UserMaps is null ? null : await server.ReadConfiguredAsync("ident_file", cancellationToken);
            if (new[] { server.MainConfigFile, accessFile, mapFile }.OfType<string>().Select(Path.GetDirectoryName)
                .FirstOrDefault(directory => !PathAccess.CanWrite(directory!, server.Owner)) is { } closed)
            {
                return new($"the PostgreSQL user cannot write to the directory {closed}");
            }

            await using var scratch = new TrialServer(server);
            await scratch.CreateAsync(
                ManagedText.WithSettings(new ManagedFile(server.MainConfigFile, server.Owner, server.Time).Bytes, files),
                cancellationToken);
            var obstacle =
                await FindMemoryShortageAsync(scratch, cancellationToken) ?? await CheckOverriddenAsync(scratch, cancellationToken);
            if (obstacle is not null)
            {
                return new(obstacle);
            }

            return await scratch.RunAsync(await TlsArgumentsAsync(scratch, cancellationToken), InspectAsync, cancellationToken);

            Task<SettingsTrial> InspectAsync(NpgsqlConnection connection) => this.InspectAsync(scratch, connection, cancellationToken);
        }
        catch (TrialServerException e) when (e.Message.Contains("could not map anonymous shared memory", StringComparison.Ordinal))
        {
            return new(null) { Untested = $"the host has no memory for a second server ({e.Message})" };
        }
        catch (Exception e) when (e is TrialServerException or PostgresException)
        {
            return new(e is PostgresException login ? $"a login fails: {login.MessageText}" : WithoutManagedLines(e.Message));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NpgsqlException or TimeoutException)
        {
            throw server.Unavailable("could not run a temporary server to test the settings", e);
        }
    }

    /// <summary>
    /// Removes the file and line from an error about a managed setting. The trial appends those settings to its copy of postgresql.conf, so
    /// the real file has no such line.
    /// </summary>
    private string WithoutManagedLines(string error) => ParameterInFile().Replace(error, match =>
        files.Values.ContainsKey(match.Groups[1].Value) ? $"parameter \"{match.Groups[1]}\" in the managed settings" : match.Value);

    [GeneratedRegex("parameter \"([^\"]+)\" in file \"[^\"]+\" line [0-9]+")]
    private static partial Regex ParameterInFile();

    private async Task<SettingsTrial> InspectAsync(TrialServer scratch, NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (OnStarted is not null)
        {
            await OnStarted(connection);
        }

        if (files.Access is { } rules)
        {
            // The view reads the file, so the rules need not admit this session.
            scratch.WriteAccessFile(rules);
            var invalid = await PostgresConnection.ScalarAsync(connection, AccessErrorSql, cancellationToken);
            if (invalid?.Split(' ', 2) is [var line, var error])
            {
                return new($"the rule '{rules[int.Parse(line, CultureInfo.InvariantCulture) - 1]}' is invalid: {error}");
            }
        }

        if (files.UserMaps is { Lines: var maps })
        {
            if (await UserMapQuery.FindInvalidPatternAsync(connection, maps, cancellationToken) is { } invalid)
            {
                return new(invalid);
            }

            scratch.WriteMapFile(maps);
            if (await UserMapQuery.FindFileErrorAsync(connection, maps, cancellationToken) is { } error)
            {
                return new($"the user name maps are invalid: {error}");
            }
        }

        if (await PostgresConnection.ScalarAsync(connection, RefusedCustomSql, cancellationToken) is { } custom)
        {
            return new($"the loaded modules do not accept the name or the value of {custom}");
        }

        return new(Error: null) { Settings = await ConfigurationQuery.ReadSettingsAsync(connection, isTrial: true, cancellationToken) };
    }

    /// <summary>
    /// Checks the settings that the temporary server overrides, and so cannot test: its addresses, socket directories and log files.
    /// </summary>
    private async Task<string?> CheckOverriddenAsync(TrialServer scratch, CancellationToken cancellationToken)
    {
        if (files.Values.TryGetValue("listen_addresses", out var addresses) && !await IsReachableAsync(addresses, cancellationToken))
        {
            return $"with listen_addresses = '{addresses}', the server would not be reachable at {server.Options.Host}";
        }

        return await StartPrerequisites
            .FindUnwritablePathsAsync(server.Options.DataDirectory, server.Owner, name => scratch.ReadAsync(name, cancellationToken))
            .FirstOrDefaultAsync(cancellationToken);
    }

    /// <summary>
    /// True if this listen_addresses includes the node's host. The value that is already configured always passes, because the node's host
    /// may be a translated address (NAT).
    /// </summary>
    private async Task<bool> IsReachableAsync(string addresses, CancellationToken cancellationToken)
    {
        var listed = addresses.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        var host = server.Options.Host;
        if (listed.Intersect(["*", "0.0.0.0", "::", host]).Any()
            || addresses == await server.ReadConfiguredAsync("listen_addresses", cancellationToken))
        {
            return true;
        }

        var found = await HostAddresses.FindAsync(listed.Union([host]), server.Options.ConnectTimeout, server.Time, cancellationToken);
        return listed.SelectMany(name => found[name]).Intersect(found[host]).Any();
    }

    /// <summary>Checked before the start: a kernel that overcommits would grant the memory, and then kill the real server.</summary>
    private async Task<string?> FindMemoryShortageAsync(TrialServer scratch, CancellationToken cancellationToken)
    {
        // In MiB. Before version 15, which adds shared_memory_size, the estimate is shared_buffers, at 128 pages per MiB.
        var needed = server.Major >= 15
            ? ConfigurationQuery.Number(await scratch.ReadAsync("shared_memory_size", cancellationToken))
            : ConfigurationQuery.Number(await scratch.ReadAsync("shared_buffers", cancellationToken)) / 128;
        var memory = HostMemory.ReadMegabytes();
        var (available, what) = await scratch.ReadAsync("huge_pages", cancellationToken) == "on"
            ? (memory.GetValueOrDefault("Hugetlb"), "huge pages")
            : (memory["MemTotal"], "memory");
        return needed > available
            ? string.Create(CultureInfo.InvariantCulture,
                $"the server would need {needed} MB of shared memory, but the host has {available} MB of {what}")
            : null;
    }

    /// <summary>The arguments that point relative paths of TLS files to the real data directory, which has those files.</summary>
    private async Task<IReadOnlyList<string>> TlsArgumentsAsync(TrialServer scratch, CancellationToken cancellationToken)
    {
        var arguments = new List<string>();
        foreach (var name in await scratch.ReadAsync("ssl", cancellationToken) == "on" ? TlsFiles : [])
        {
            if (await scratch.ReadAsync(name, cancellationToken) is { Length: > 0 } file && !Path.IsPathRooted(file))
            {
                arguments.Add($"--{name}={server.InData(file)}");
            }
        }

        return arguments;
    }
}
