using System.Text;

namespace PgCluster.Adapters.Process;

/// <summary>Writes files so that a reader, or a power cut, finds the old content or the new one and nothing between.</summary>
internal static class DurableFile
{
    /// <summary>Replaces a file, or makes it, through a temporary one beside it; on disk when this returns.</summary>
    /// <param name="content">Its content, written as UTF-8 without a mark.</param>
    /// <param name="mode">Its permissions.</param>
    /// <param name="owner">Its owner; null for this process's own user.</param>
    public static void Write(string path, string content, UnixFileMode mode, OsAccount? owner = null) =>
        Write(path, Encoding.UTF8.GetBytes(content), mode, owner);

    /// <inheritdoc cref="Write(string, string, UnixFileMode, OsAccount?)"/>
    public static void Write(string path, byte[] content, UnixFileMode mode, OsAccount? owner)
    {
        WriteBeside(path, content, mode, owner, flush: true, temporary => File.Move(temporary, path, overwrite: true));
        SyncParent(path);
    }

    /// <summary>The same for readers; a power cut may still bring the old one back until <see cref="Sync"/> returns.</summary>
    /// <param name="content">Its content, written as UTF-8 without a mark.</param>
    /// <param name="mode">Its permissions.</param>
    /// <param name="owner">Its owner; null for this process's own user.</param>
    /// <param name="flush">The content is on disk when this returns, though perhaps not the file's name.</param>
    internal static void Replace(string path, string content, UnixFileMode mode, OsAccount? owner, bool flush)
    {
        WriteBeside(path, Encoding.UTF8.GetBytes(content), mode, owner, flush, temporary => File.Move(temporary, path, overwrite: true));
    }

    /// <summary>
    /// The same for a file that others write too: says what it has replaced, so that nothing is lost which came after the caller's last
    /// look. On a file system that cannot let two files change places it is what stood there a moment before.
    /// </summary>
    /// <returns>What the file held until now; empty where there was none.</returns>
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
    /// Who writes in its directory: what that user may not read is not read for them, wherever a link leads. Null for this process's own
    /// user.
    /// </param>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/>.</exception>
    internal static string ReadOrEmpty(string path, OsAccount? owner = null)
    {
        if (!File.Exists(path))
        {
            return "";
        }

        using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        if (owner is not null && !OperatingSystem.IsWindows() && OsAccount.OwnerOf(stream) != owner.UserId
            && (File.GetUnixFileMode(stream.SafeFileHandle) & UnixFileMode.OtherRead) == 0)
        {
            throw new PgClusterException(
                Reason.AccessDenied,
                $"'{path}' (or its link target) does not belong to user {owner.UserId} and is not world-readable; chown it to that user")
            {
                Target = path
            };
        }

        using var reader = new StreamReader(stream);
        return reader.ReadToEnd();
    }

    /// <summary>Returns when a file's content and name are on disk.</summary>
    internal static void Sync(string path)
    {
        using (var stream = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete))
        {
            stream.Flush(flushToDisk: true);
        }

        SyncParent(path);
    }

    /// <summary>Deletes a file for good. True when it was there.</summary>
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

    private static void WriteBeside(string path, byte[] content, UnixFileMode mode, OsAccount? owner, bool flush, Action<string> place)
    {
        using var rights = FileSystemIdentity.At(path, owner);
        var temporary = path + ".pgcluster-new";
        try
        {
            // New, so that a link somebody put there is not followed: the directory may belong to another user.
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

    /// <summary>Returns when a file's name is on disk.</summary>
    internal static void SyncParent(string path)
    {
        if (OperatingSystem.IsLinux())
        {
            Posix.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        }
    }
}
