namespace PgCluster.Core.Process;

/// <summary>A file or directory. Unlike a path, this is the same through every symbolic link and mount, and after a rename.</summary>
internal readonly record struct FileIdentity(ulong Device, ulong Inode);
