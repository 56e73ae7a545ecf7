namespace PgCluster.Adapters.Process;

/// <summary>
/// Gives a root thread the file privileges of another user until disposed, so that the user's symbolic links grant no further access. It is
/// a ref struct, so that no await can move the work to another thread.
/// </summary>
internal readonly ref struct FileSystemIdentity
{
    private readonly ThreadCredentials? _before;

    private FileSystemIdentity(OsAccount user)
    {
        _before = ThreadCredentials.ReadCurrent();
        if (!ThreadCredentials.Of(user).TryApply())
        {
            Dispose();
            throw new UnauthorizedAccessException($"this process cannot act as user {user.UserId}; run it as that user");
        }
    }

    private static bool IsRootThread => OsAccount.IsRoot && ThreadCredentials.CurrentUserId == 0;

    /// <summary>Switches to a user. Does nothing for null, or on a thread that is not root.</summary>
    internal static FileSystemIdentity Of(OsAccount? user) =>
        user is not null && IsRootThread ? new FileSystemIdentity(user) : default;

    /// <summary>
    /// Switches to a user, unless every directory above the path is root's. The user can then neither have placed a link nor write there.
    /// </summary>
    internal static FileSystemIdentity At(string path, OsAccount? user) =>
        Of(user is not null && IsRootThread && !PathControl.IsInRootsDirectories(path, user) ? user : null);

    /// <summary>Switches to a user who can make the path refer to another file.</summary>
    internal static FileSystemIdentity IfControlledBy(OsAccount? user, string path) =>
        Of(user is not null && IsRootThread && PathControl.CanRedirect(user, path) ? user : null);

    public void Dispose() => _before?.TryApply();
}
