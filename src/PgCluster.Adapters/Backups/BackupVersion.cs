using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Backups;

/// <summary>The programs of a backup's major version, on a node whose configuration may be written for another one.</summary>
internal sealed class BackupVersion(ServerInstance server, int? major)
{
    private const int MaxIncludeDepth = 10;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>The node with these programs.</summary>
    internal ServerInstance Programs { get; } = major is { } other && other != server.Major ? server.WithVersion(other) : server;

    internal bool IsOwn => Programs == server;

    internal static BackupVersion Of(ServerInstance server, string copy) => new(server, PostgresBinaries.ReadMajor(copy));

    /// <inheritdoc cref="Engine.Ports.IBackupAgent.RequireVersionAsync"/>
    internal async Task RequireAsync(bool asOwnServer, CancellationToken cancellationToken)
    {
        var node = server.Options.NodeName;
        if (!await IsInstalledAsync(cancellationToken))
        {
            throw new PgClusterException(Reason.MissingProgram, $"{node} does not have the programs of PostgreSQL {major}")
            {
                Target = node,
                Remedy = $"install PostgreSQL {major} and its extensions beside the current version "
                    + $"(on Debian and Ubuntu, the package postgresql-{major})",
            };
        }

        if (asOwnServer && !IsOwn && await Programs.Trial().FindObstaclesOfVersionAsync(cancellationToken) is [_, ..] obstacles)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration, $"PostgreSQL {major} would not start on {node}: {string.Join("; ", obstacles)}")
            {
                Target = node, Remedy = $"remove the settings that PostgreSQL {major} rejects, and install its libraries",
            };
        }
    }

    /// <summary>The lines of these configuration files, and of those that they include, that these programs accept.</summary>
    /// <param name="trial">Provides the directory in which the lines are tried.</param>
    internal Task<string> ReadAcceptedSettingsAsync(string[] files, TemporaryServer trial, CancellationToken cancellationToken)
    {
        var file = Path.Combine(trial.Home, "trial.conf");
        return FilterAsync([.. files.SelectMany(one => LinesOf(one, 0))]);

        async Task<string> FilterAsync(string[] lines)
        {
            var text = string.Concat(lines.Select(line => line + "\n"));
            trial.Write(file, text);
            var command = trial.Command("postgres", ["-C", "port", .. trial.Arguments(file), $"--data_directory={trial.Home}"]);
            return (await ProgramRunner.RunAsync(command, Timeout, server.Time, cancellationToken)).ExitCode == 0 ? text
                : lines.Length <= 1 ? ""
                : await FilterAsync(lines[..(lines.Length / 2)]) + await FilterAsync(lines[(lines.Length / 2)..]);
        }
    }

    private IEnumerable<string> LinesOf(string file, int depth) => depth > MaxIncludeDepth ? [] : DurableFile
        .ReadOrEmpty(file, server.Owner).Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        .Where(line => !line.StartsWith('#'))
        .SelectMany(line => NodeFiles.IncludedBy(line, file)?.SelectMany(included => LinesOf(included, depth + 1)) ?? [line]);

    /// <summary>The search for a version that is not installed may find the programs of another one.</summary>
    private async Task<bool> IsInstalledAsync(CancellationToken cancellationToken)
    {
        try
        {
            return File.Exists(Path.Combine(Programs.FindBinDirectory(), "postgres"))
                && await Programs.Trial().ReadMajorAsync(cancellationToken) == major;
        }
        catch (PgClusterException e) when (e.Reason == Reason.MissingProgram)
        {
            return false;
        }
    }
}
