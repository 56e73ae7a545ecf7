using System.Runtime.InteropServices;

namespace PgCluster.Adapters.Process;

/// <summary>Asks the kernel whether a user may use a path, so that access control lists and read-only mounts count.</summary>
internal static partial class PathAccess
{
    private const int WorkingDirectory = -100;
    private const int Write = 2;
    private const int Read = 4;
    private const int EffectiveIds = 0x200;
    private const int NoSuchFile = 2;

    /// <summary>True when the file or directory exists and is writable.</summary>
    /// <param name="user">The user that root acts as; null for this process's own.</param>
    internal static bool CanWrite(string path, OsAccount? user) => IsGranted(path, Write, user);

    internal static bool CanRead(string path, OsAccount? user) => IsGranted(path, Read, user);

    /// <summary>True when the file is writable, or is missing and can be created.</summary>
    internal static bool CanAppend(string file, OsAccount? user) =>
        CanWrite(Path.Exists(file) ? file : Path.GetDirectoryName(Path.GetFullPath(file))!, user);

    /// <summary>True when the path exists, and the calling thread may not use it. A lock on the file does not count.</summary>
    internal static bool IsDenied(string path, FileAccess access) =>
        Access(WorkingDirectory, path, access == FileAccess.Read ? Read : Write, EffectiveIds) != 0
        && Marshal.GetLastPInvokeError() != NoSuchFile;

    private static bool IsGranted(string path, int mode, OsAccount? user)
    {
        using var rights = FileSystemIdentity.Of(user);
        return OperatingSystem.IsLinux() ? Access(WorkingDirectory, path, mode, EffectiveIds) == 0 : Path.Exists(path);
    }

    [LibraryImport("libc", EntryPoint = "faccessat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(int directory, string path, int mode, int flags);
}
