using PgCluster.Adapters.Sites;

namespace PgCluster.Hosts;

/// <summary>Reads the files that a new host, a new cluster directory or a new etcd takes from this host.</summary>
internal static class HostExport
{
    /// <summary>The folder of postgresql.conf, with a final slash, if a base backup does not include it.</summary>
    public static string? ServerFolder(HostRoles host)
    {
        if (host.Node is not { } node)
        {
            return null;
        }

        var file = node.ConfigFile.Length > 0 ? node.ConfigFile : HostPlatform.Current.FindServerConfig(node.DataDirectory);
        if (file is null || file.StartsWith(node.DataDirectory + "/", StringComparison.Ordinal))
        {
            return null;
        }

        return Path.GetDirectoryName(file) + "/";
    }

    /// <summary>The files that the order asks for.</summary>
    public static List<FileCopy> Read(HostPlan plan) => plan.Order.Task switch
    {
        HostTask.Read => ReadSettings(plan),
        HostTask.ReadStoreCopy => [ReadStoreCopy(plan)],
        _ => [],
    };

    private static FileCopy ReadStoreCopy(HostPlan plan)
    {
        var file = new SiteFiles(plan.Host.Config.Name).CopyFile;
        return new(file, DurableFile.ReadOrEmpty(file, plan.Account), IsSecret: true);
    }

    /// <summary>
    /// Reads the configuration files of PgCluster, PostgreSQL and PgBouncer, without this host's own certificates and keys. It reads as the
    /// daemons' user, because that user could point a link at a file of root.
    /// </summary>
    private static List<FileCopy> ReadSettings(HostPlan plan)
    {
        var etcd = plan.Host.Config.Etcd;
        var tls = plan.Host.Config.Tls;
        using var identity = FileSystemIdentity.Of(plan.Account);
        string?[] folders = [ServerFolder(plan.Host), Path.GetDirectoryName(plan.Host.OwnPooler?.ConfigFile)];
        var inFolders = folders.OfType<string>().Where(Directory.Exists)
            .SelectMany(folder => Directory.GetFileSystemEntries(folder, "*", new EnumerationOptions { RecurseSubdirectories = true }));
        string[] paths = [.. inFolders, .. plan.Host.Files.Select(file => file.Path), HostTexts.ConfigFile];
        List<string> ownIdentity = [tls.CertFile, tls.KeyFile];

        // All hosts share the login to an external etcd. An external certificate outside PgCluster's folder is this host's alone.
        if (plan.Host.Config.Ownership.OwnsEtcd)
        {
            ownIdentity.AddRange(etcd.CertFile, etcd.KeyFile);
        }

        var external = plan.Host.Config.Certificate;
        if (!external.CertFile.StartsWith(HostTexts.Folder + "/", StringComparison.Ordinal))
        {
            ownIdentity.AddRange(external.CertFile, external.KeyFile);
        }

        return [.. paths.Except(ownIdentity).Select(Copy).OfType<FileCopy>()];
    }

    private static FileCopy? Copy(string path)
    {
        try
        {
            if (Directory.Exists(path))
            {
                return new(path + "/", "", IsSecret: false);
            }

            var isSecret = OperatingSystem.IsWindows() || !File.GetUnixFileMode(path).HasFlag(UnixFileMode.OtherRead);
            return new(path, File.ReadAllText(path), isSecret);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException)
        {
            // No service can be using such a file.
            return null;
        }
    }
}
