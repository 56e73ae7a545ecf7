namespace PgCluster.Adapters.Process;

/// <summary>Deletes a tree whose directories may belong to other users.</summary>
internal static class DirectoryTree
{
    /// <summary>
    /// Deletes a file, a link or a directory. Root empties another user's directory as that user, who could otherwise exchange a
    /// subdirectory for a link during the deletion.
    /// </summary>
    public static void Delete(FileSystemInfo entry)
    {
        if (entry is DirectoryInfo { LinkTarget: null } directory)
        {
            using var identity = FileSystemIdentity.Of(OsAccount.ToActAs(directory.FullName));
            foreach (var child in directory.GetFileSystemInfos())
            {
                Delete(child);
            }
        }

        entry.Delete();
    }
}
