using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>Reads the files that a new host, or a new cluster directory, takes from this host.</summary>
internal static class HostExport
{
    /// <summary>The folder of postgresql.conf, with a final slash, if a base backup does not include it.</summary>
    public static string? ServerFolder(HostRoles host) => host.Node is not { } node ? null
        : (node.ConfigFile.Length > 0 ? node.ConfigFile : DebianCluster.Find(node.DataDirectory)?.ConfigFile) is { } file
            && !file.StartsWith(node.DataDirectory + "/", StringComparison.Ordinal) ? Path.GetDirectoryName(file) + "/"
        : null;

    /// <summary>Reads as the daemons' user, because that user could point a link at a file of root.</summary>
    public static List<FileCopy> Read(HostPlan plan)
    {
        var (etcd, tls) = (plan.Host.Config.Etcd, plan.Host.Config.Tls);
        using var identity = FileSystemIdentity.Of(plan.Account);
        string?[] folders = [ServerFolder(plan.Host), Path.GetDirectoryName(plan.Host.Pooler?.ConfigFile)];
        return
        [
            .. folders.OfType<string>().Where(Directory.Exists)
                .SelectMany(folder => Directory.GetFileSystemEntries(folder, "*", new EnumerationOptions { RecurseSubdirectories = true }))
                .Concat(plan.Host.Files.Select(file => file.Path)).Append(HostTexts.ConfigFile)
                .Except([tls.CertFile, tls.KeyFile, etcd.CertFile, etcd.KeyFile]).Select(Copy).OfType<FileCopy>(),
        ];
    }

    private static FileCopy? Copy(string path)
    {
        try
        {
            return Directory.Exists(path)
                ? new(path + "/", "", IsSecret: false)
                : new(path, File.ReadAllText(path), OperatingSystem.IsWindows()
                    || !File.GetUnixFileMode(path).HasFlag(UnixFileMode.OtherRead));
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException)
        {
            // No service can be using such a file.
            return null;
        }
    }
}
