using System.Text;

namespace PgCluster.Adapters.Process;

/// <summary>Writes files atomically. A reader finds either the old or the new content, even after a power failure.</summary>
internal static class DurableFile
{
    /// <summary>Creates or replaces a file through a temporary file beside it, and flushes it to disk.</summary>
    /// <param name="content">Written as UTF-8 without a byte order mark.</param>
    /// <param name="owner">Its owner; null for this process's own user.</param>
    public static void Write(string path, string content, UnixFileMode mode, OsAccount? owner = null) =>
        Write(path, Encoding.UTF8.GetBytes(content), mode, owner);

    /// <inheritdoc cref="Write(string, string, UnixFileMode, OsAccount?)"/>
    public static void Write(string path, byte[] content, UnixFileMode mode, OsAccount? owner)
    {
        WriteBeside(path, content, mode, owner, flush: true, temporary => File.Move(temporary, path, overwrite: true));
        SyncParent(path);
    }

    /// <summary>Replaces a file atomically. A power failure may restore the old content until <see cref="Sync"/> returns.</summary>
    /// <param name="content">Written as UTF-8 without a byte order mark.</param>
    /// <param name="owner">Its owner; null for this process's own user.</param>
    /// <param name="flush">True to flush the content, but not the directory entry.</param>
    internal static void Replace(string path, string content, UnixFileMode mode, OsAccount? owner, bool flush)
    {
        WriteBeside(path, Encoding.UTF8.GetBytes(content), mode, owner, flush, temporary => File.Move(temporary, path, overwrite: true));
    }

    /// <summary>
    /// Replaces a file that other processes also write, so that the caller can detect a concurrent change. If the file system cannot
    /// exchange two files atomically, the old content is read just before the replacement.
    /// </summary>
    /// <returns>The replaced content; empty if the file did not exist.</returns>
    internal static string Exchange(string path, string content, UnixFileMode mode, OsAccount? owner, bool flush)
    {
        var replaced = "";
        WriteBeside(path, Encoding.UTF8.GetBytes(content), mode, owner, flush, temporary =>
        {
            if (File.Exists(path) && Posix.Exchange(temporary, path))
            {
                replaced = ReadOrEmpty(temporary, owner);
                File.Delete(temporary);
                return;
            }

            replaced = ReadOrEmpty(path, owner);
            File.Move(temporary, path, overwrite: true);
        });
        return replaced;
    }

    /// <summary>A file's text; empty where there is none.</summary>
    /// <param name="owner">
    /// The user who can write to the directory, and with whose privileges the file is read, because it may be a symbolic link. Null for
    /// this process's own user.
    /// </param>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/>.</exception>
    internal static string ReadOrEmpty(string path, OsAccount? owner = null)
    {
        using var stream = OpenIfPresent(path, owner);
        if (stream is null)
        {
            return "";
        }

        if (owner is not null && !OperatingSystem.IsWindows() && OsAccount.OwnerOf(stream) != owner.UserId
            && (File.GetUnixFileMode(stream.SafeFileHandle) & UnixFileMode.OtherRead) == 0)
        {
            throw NotReadableBy(owner, path);
        }

        using var reader = new StreamReader(stream);
        return reader.ReadToEnd();
    }

    /// <summary>A file's text, regardless of its owner; empty where there is none.</summary>
    /// <param name="user">Root reads as this user if the user can make the path refer to another file.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/>.</exception>
    internal static string ReadDistrusting(string path, OsAccount? user)
    {
        using var stream = OpenIfPresent(path, user);
        if (stream is null)
        {
            return "";
        }

        using var reader = new StreamReader(stream);
        return reader.ReadToEnd();
    }

    /// <summary>Flushes a file's content and directory entry.</summary>
    internal static void Sync(string path)
    {
        using (var stream = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete))
        {
            stream.Flush(flushToDisk: true);
        }

        SyncParent(path);
    }

    /// <summary>Deletes a file durably. Returns true if it existed.</summary>
    public static bool Delete(string path)
    {
        if (!File.Exists(path))
        {
            return false;
        }

        File.Delete(path);
        SyncParent(path);
        return true;
    }

    // Even opening a file can have an effect: a link to /dev/watchdog would reset the host.
    private static FileStream? OpenIfPresent(string path, OsAccount? user)
    {
        if (!File.Exists(path))
        {
            return null;
        }

        using var identity = FileSystemIdentity.IfControlledBy(user, path);
        try
        {
            return new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException && new FileInfo(path).LinkTarget is null)
        {
            // It was deleted since the test above. A link without a target remains an error.
            return null;
        }
        catch (UnauthorizedAccessException) when (user is not null)
        {
            throw NotReadableBy(user, path);
        }
    }

    private static PgClusterException NotReadableBy(OsAccount user, string path) => new(
        Reason.AccessDenied,
        $"'{path}' (or its link target) does not belong to user {user.UserId} and is not world-readable; chown it to that user")
    {
        Target = path
    };

    private static void WriteBeside(string path, byte[] content, UnixFileMode mode, OsAccount? owner, bool flush, Action<string> place)
    {
        using var rights = FileSystemIdentity.At(path, owner);
        var temporary = path + ".pgcluster-new";
        try
        {
            // Create a new file, so that no symbolic link is followed. The directory may belong to another user.
            File.Delete(temporary);
            using (var stream = NewFile.Create(temporary, mode))
            {
                stream.Write(content);
                stream.Flush(flush);
            }

            owner?.Own(temporary);
            place(temporary);
        }
        catch
        {
            File.Delete(temporary);
            throw;
        }
    }

    /// <summary>Flushes a file's directory entry.</summary>
    internal static void SyncParent(string path)
    {
        if (OperatingSystem.IsLinux())
        {
            Posix.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        }
    }
}
