namespace PgCluster.Adapters.Process;

/// <summary>Resolves a path in order to rename it or to find its mount point. To compare files, use <see cref="FileIdentity"/>.</summary>
internal static class RealPath
{
    // The kernel's limit, which ends a cycle of links.
    private const int MaxLinks = 40;

    /// <summary>The absolute path without symbolic links. It need not exist, as below a link to a disk that is not mounted.</summary>
    internal static string Of(string path) => Of(Path.IsPathRooted(path) ? path : Path.GetFullPath(path), MaxLinks);

    private static string Of(string path, int linksLeft)
    {
        if (OperatingSystem.IsLinux() && Posix.Resolve(path) is { } existing)
        {
            return existing;
        }

        path = Path.TrimEndingDirectorySeparator(path);
        if (Path.GetDirectoryName(path) is not { } above)
        {
            return path;
        }

        var parent = Of(above, linksLeft);
        var entry = new FileInfo(Path.Combine(parent, Path.GetFileName(path)));
        return linksLeft > 0 && entry.LinkTarget is { } target ? Of(Path.Combine(parent, target), linksLeft - 1) : entry.FullName;
    }
}
