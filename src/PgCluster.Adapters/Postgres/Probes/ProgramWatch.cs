using System.Globalization;

namespace PgCluster.Adapters.Postgres;

/// <summary>Notices that the program of a running server was replaced on disk, as a package upgrade does.</summary>
internal sealed class ProgramWatch(TimeProvider time)
{
    private const string Deleted = " (deleted)";
    private static readonly TimeSpan VersionTimeout = TimeSpan.FromSeconds(10);

    private Installed? _installed;

    /// <summary>
    /// Null while the running program is the installed one. Never waits: the new version is unknown until it has been read.
    /// </summary>
    /// <param name="running">server_version.</param>
    /// <param name="owner">The user that runs the new program; null for this process's own user.</param>
    internal PendingSetting? Read(int postmaster, string? running, OsAccount? owner)
    {
        var link = ProgramOf(postmaster);
        if (link?.EndsWith(Deleted, StringComparison.Ordinal) != true)
        {
            return null;
        }

        var file = new FileInfo(link[..^Deleted.Length]);
        var installed = _installed;
        if (installed is null || installed.File != (postmaster, file.LastWriteTimeUtc))
        {
            _installed = installed = new((postmaster, file.LastWriteTimeUtc), Task.Run(() => ReadVersionAsync(file.FullName, owner)));
        }

        var version = installed.Version.IsCompletedSuccessfully ? installed.Version.Result : null;
        return new PendingSetting(PendingSetting.Program, running ?? "unknown", version);
    }

    private static string? ProgramOf(int pid)
    {
        try
        {
            return new FileInfo(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/exe")).LinkTarget;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The postmaster has ended since the probe.
            return null;
        }
    }

    /// <summary>15.14 for "postgres (PostgreSQL) 15.14 (Debian 15.14-0+deb12u1)".</summary>
    private async Task<string?> ReadVersionAsync(string program, OsAccount? owner)
    {
        try
        {
            var command = new ProgramCommand(program, ["--version"]) { Account = owner, WorkingDirectory = "/" };
            var said = await ProgramRunner.RunCheckedAsync(command, Reason.MissingProgram, VersionTimeout, time, CancellationToken.None);
            return said.Split("(PostgreSQL)", 2)[^1].Trim().Split(' ')[0];
        }
        catch (PgClusterException)
        {
            return null;
        }
    }

    private sealed record Installed((int Postmaster, DateTime Written) File, Task<string?> Version);
}
