using System.Runtime.InteropServices;

namespace PgCluster.Adapters.Process;

/// <summary>
/// Gives a root thread the file privileges of another user until disposed, so that the user's symbolic links grant no further access. It is
/// a ref struct, so that no await can move the work to another thread.
/// </summary>
internal readonly ref partial struct FileSystemIdentity
{
    // An invalid id, with which the call only returns the current one.
    private const uint Ask = uint.MaxValue;

    private readonly uint[]? _groups;
    private readonly uint _group;

    private FileSystemIdentity(OsAccount user)
    {
        var groups = user.ReadGroups();
        _groups = new uint[GetGroups(0, [])];
        _ = GetGroups(_groups.Length, _groups);
        SetGroups(groups);
        _group = SetGroup(user.GroupId);
        _ = SetUser(user.UserId);
        if (SetUser(Ask) != user.UserId)
        {
            Dispose();
            throw new UnauthorizedAccessException($"this process cannot act as user {user.UserId}; run it as that user");
        }
    }

    /// <summary>Switches to a user. Does nothing for null, or on a thread that is not root.</summary>
    internal static FileSystemIdentity Of(OsAccount? user) =>
        user is not null && OsAccount.IsRoot && SetUser(Ask) == 0 ? new FileSystemIdentity(user) : default;

    /// <summary>
    /// Switches to a user, unless every directory above the path is root's. The user can then neither have placed a link nor write there.
    /// </summary>
    internal static FileSystemIdentity At(string path, OsAccount? user) =>
        Of(user is not null && OsAccount.IsRoot && !PathControl.IsInRootsDirectories(path, user) ? user : null);

    /// <summary>Switches to a user who can make the path refer to another file.</summary>
    internal static FileSystemIdentity IfControlledBy(OsAccount? user, string path) =>
        Of(user is not null && OsAccount.IsRoot && PathControl.CanRedirect(user, path) ? user : null);

    public void Dispose()
    {
        if (_groups is not null)
        {
            _ = SetUser(0);
            _ = SetGroup(_group);
            SetGroups(_groups);
        }
    }

    // The C library's setgroups would change every thread.
    private static void SetGroups(uint[] groups) => _ = RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => Syscall(116, groups.Length, groups),
        Architecture.Arm64 => Syscall(159, groups.Length, groups),
        _ => 0,
    };

    [LibraryImport("libc", EntryPoint = "setfsuid")]
    private static partial uint SetUser(uint id);

    [LibraryImport("libc", EntryPoint = "setfsgid")]
    private static partial uint SetGroup(uint id);

    [LibraryImport("libc", EntryPoint = "getgroups")]
    private static partial int GetGroups(int count, [Out] uint[] groups);

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial long Syscall(long number, long count, [In] uint[] groups);
}
