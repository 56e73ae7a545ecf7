using System.Globalization;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Playground;

/// <summary>The executable <c>pgcluster</c>, made so that the user the agents run as can start it.</summary>
internal static class AgentProgram
{
    private static readonly TimeSpan CopyBudget = TimeSpan.FromSeconds(30);

    /// <summary>The program to start and its first arguments.</summary>
    /// <param name="executable"><c>pgcluster</c>, or <c>pgcluster.dll</c>.</param>
    /// <param name="account">Who is to run it; null for the user this process has.</param>
    /// <param name="copy">
    /// Where it is copied to with all it needs when that user cannot read it: root's own files, a module below /root, say.
    /// </param>
    internal static async Task<(string Program, string[] First)> PrepareAsync(
        string executable, OsAccount? account, string copy, TimeProvider time, CancellationToken cancellationToken)
    {
        executable = Path.GetFullPath(executable);
        MakeExecutable(executable);
        var path = await MakeReadableAsync(executable, account, copy, time, cancellationToken);
        return path.EndsWith(".dll", StringComparison.Ordinal) ? (FindDotnet(), [path]) : (path, []);
    }

    internal static string FindBesideProgram()
    {
        var executable = Path.Combine(AppContext.BaseDirectory, "pgcluster");
        return File.Exists(executable) ? executable : executable + ".dll";
    }

    /// <summary>
    /// Gives a program its execute bits where none is set: packages of NuGet, by which PowerShell installs modules, lose them.
    /// </summary>
    /// <exception cref="PgClusterException">Only somebody else may.</exception>
    internal static void MakeExecutable(string path)
    {
        const UnixFileMode Readers = UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
        const UnixFileMode Runners = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
        if (OperatingSystem.IsWindows() || path.EndsWith(".dll", StringComparison.Ordinal))
        {
            return;
        }

        var mode = File.GetUnixFileMode(path);
        if ((mode & Runners) != 0)
        {
            return;
        }

        try
        {
            // Whoever may read it may run it.
            File.SetUnixFileMode(path, mode | (UnixFileMode)((int)(mode & Readers) >> 2));
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
            throw new PgClusterException(
                Reason.MissingProgram,
                $"the agent '{path}' lost its execute permission when the module was installed, and this user cannot restore it; "
                    + $"as its owner or root, run chmod a+x '{path}'",
                e)
            {
                Target = path,
            };
        }
    }

    private static string FindDotnet() =>
        Environment.ProcessPath is { } path && Path.GetFileNameWithoutExtension(path) == "dotnet" ? path : "dotnet";

    private static async Task<string> MakeReadableAsync(
        string path, OsAccount? account, string copy, TimeProvider time, CancellationToken cancellationToken)
    {
        if (account is null)
        {
            return path;
        }

        var isReadable = await ProgramRunner.RunAsync(
            new ProgramCommand("test", ["-r", path]) { Account = account, WorkingDirectory = "/" }, CopyBudget, time, cancellationToken);
        if (isReadable.ExitCode == 0)
        {
            return path;
        }

        // By way of a directory of root's own: in the user's, root would follow that user's links.
        // Not in TMPDIR, which may be closed to that user.
        var staged = (await ProgramRunner.RunCheckedAsync(
            new ProgramCommand("mktemp", ["-d", "/tmp/pgcluster-agent-XXXXXXXX"]), Reason.PlaygroundFailed, CopyBudget, time,
            cancellationToken))
            .Trim();
        try
        {
            PrivateDirectory.Create(copy, account);
            foreach (var command in new ProgramCommand[]
            {
                // A native program stands alone, whatever else lies beside it; assemblies need each other.
                new("cp", ["-rL", File.Exists(Path.ChangeExtension(path, ".dll")) ? Path.GetDirectoryName(path) + "/." : path, staged]),
                new("chgrp", ["-R", account.GroupId.ToString(CultureInfo.InvariantCulture), staged]),
                new("chmod", ["-R", "g=rX", staged]),
                new("cp", ["-rT", staged, copy]) { Account = account, WorkingDirectory = "/" },
            })
            {
                await ProgramRunner.RunCheckedAsync(command, Reason.PlaygroundFailed, CopyBudget, time, cancellationToken);
            }
        }
        finally
        {
            Directory.Delete(staged, recursive: true);
        }

        return Path.Combine(copy, Path.GetFileName(path));
    }
}
