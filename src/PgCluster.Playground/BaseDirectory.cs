using PgCluster.Adapters.Process;

namespace PgCluster.Playground;

/// <summary>The directory below which playgrounds are, and the user they run under.</summary>
internal sealed class BaseDirectory(string? path, TimeProvider time)
{
    private const UnixFileMode Shared =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
        | UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;

    private static readonly TimeSpan LockPoll = TimeSpan.FromMilliseconds(20);

    internal TimeSpan LockTimeout { get; init; } = TimeSpan.FromSeconds(60);

    internal string Root { get; } = Path.GetFullPath(path ?? DefaultPath());

    /// <summary>Who to run as: the user postgres when this process is root, null for the user it is already.</summary>
    internal OsAccount? Account { get; } = !OsAccount.IsRoot
        ? null
        : OsAccount.Find("postgres") ?? throw new PgClusterException(
            Reason.MissingProgram,
            "user 'postgres' does not exist, and PostgreSQL cannot run as root; on Debian and Ubuntu, "
                + "install the package 'postgresql-common'")
        {
            Target = "postgres",
        };

    internal uint UserId => Account?.UserId ?? OsAccount.CurrentUserId;

    /// <summary>The directories of its playgrounds, by name.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/> when the directory is somebody else's.</exception>
    internal IEnumerable<string> Playgrounds()
    {
        if (!Directory.Exists(Root))
        {
            return [];
        }

        RefuseForeign();
        return Directory.EnumerateDirectories(Root).Where(directory => PlaygroundName.IsValid(Path.GetFileName(directory)))
            .Order(StringComparer.Ordinal);
    }

    /// <summary>Makes the directory when it is missing.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/> when it is somebody else's.</exception>
    internal void Prepare()
    {
        if (!Directory.Exists(Root))
        {
            Make(Root);
        }

        RefuseForeign();
    }

    /// <summary>
    /// What stands in it says which processes are ended, by root too: its place may be one where anybody can make directories.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/>.</exception>
    internal void RefuseForeign()
    {
        if (OsAccount.OwnerOf(Root) is var owner && owner != UserId)
        {
            throw new PgClusterException(
                Reason.AccessDenied, $"'{Root}' belongs to user {owner}, not to user {UserId}; choose another base directory")
            {
                Target = Root,
            };
        }
    }

    /// <summary>Makes a directory that belongs to whoever the playground runs under.</summary>
    internal void Make(string path)
    {
        if (!OperatingSystem.IsWindows())
        {
            // The base directory itself is where root has said.
            using var rights = FileSystemIdentity.At(path, path == Root ? null : Account);
            Directory.CreateDirectory(path, Shared);
            Account?.Own(path);
        }
    }

    /// <summary>Writes a file that only the playground's user reads.</summary>
    internal void Write(string path, string content) =>
        DurableFile.Write(path, content, UnixFileMode.UserRead | UnixFileMode.UserWrite, Account);

    /// <summary>Takes a lock that other processes see too; it goes with its holder.</summary>
    internal async Task<IDisposable> LockAsync(string name, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (true)
        {
            try
            {
                using var rights = FileSystemIdentity.Of(Account);
                return new FileStream(
                    Path.Combine(Root, name), FileMode.OpenOrCreate, Account is null ? FileAccess.ReadWrite : FileAccess.Read,
                    FileShare.None);
            }
            catch (IOException) when (time.GetElapsedTime(began) < LockTimeout)
            {
                await Task.Delay(LockPoll, time, cancellationToken);
            }
            catch (IOException e)
            {
                throw new PgClusterException(
                    Reason.PlaygroundFailed,
                    $"could not acquire the lock '{Path.Combine(Root, name)}' within {LockTimeout.TotalSeconds} s: "
                        + $"another playground is being created",
                    e);
            }
        }
    }

    private static string DefaultPath()
    {
        var parent = Directory.Exists("/var/tmp") ? "/var/tmp" : Path.GetTempPath();
        return Path.Combine(
            parent, "pgcluster-playground" + (!OperatingSystem.IsLinux() || OsAccount.IsRoot ? "" : $"-{OsAccount.CurrentUserId}"));
    }
}
