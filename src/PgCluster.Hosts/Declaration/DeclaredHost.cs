using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Sites;

namespace PgCluster.Hosts;

/// <summary>
/// What a host must have. Every command that changes hosts applies this one declaration, so a setup, an update, a repair and a
/// replacement end with the same files. It is a pure function of its arguments, and changes nothing.
/// </summary>
/// <param name="order">The workstation's request. It carries the content of the cluster directory, and the files that a new host inherits
/// from an existing node.</param>
internal sealed class DeclaredHost(HostRoles host, HostOrder order, IHostFiles present)
{
    /// <summary>The packages besides PostgreSQL, its extensions and PgCluster.</summary>
    public IReadOnlyList<string> Packages => HostPlatform.Current.PackagesOf(host);

    /// <summary>The major version whose package the host must have; null if it needs none, or if the order does not say.</summary>
    public int? ServerVersion
    {
        get
        {
            var usesPackage = host.Node is not null && HostPlatform.Current.ProvidesServer(host.Config.Postgres);
            return usesPackage ? order.PostgresVersion : null;
        }
    }

    public IReadOnlyList<string> ExtensionPackages => ServerVersion is null ? [] : order.Needs.Packages;

    /// <summary>The packages of postgres.packages, for the major version of the order.</summary>
    public IReadOnlyList<string> RequestedPackages =>
        host.Node is null ? [] : HostPlatform.Current.PackagesFor(host.Config.Postgres.Packages, order.PostgresVersion);

    public IReadOnlyList<string> Locales
    {
        get
        {
            var locale = host.Config.Postgres.Locale;
            string[] declared = locale == PostgresConfig.DefaultLocale ? [] : [locale];
            return host.Node is null ? [] : [.. order.Needs.Locales.Union(declared)];
        }
    }

    /// <summary>The directories that belong to the daemons' user.</summary>
    public IEnumerable<string> Directories
    {
        get
        {
            foreach (var directory in order.Directories)
            {
                yield return directory;
            }

            if (host.Node is not null && host.Config.Backup is { IsDirectory: true, ReadOnly: false } backup)
            {
                yield return backup.Repository;
            }

            if (host.Config.HasSites)
            {
                yield return SiteFiles.Folder;
            }
        }
    }

    /// <summary>The settings of this host's member of etcd, with the lines that an administrator has added.</summary>
    public string EtcdSettingsText
    {
        get
        {
            var text = present.Read(EtcdSettings.File);
            var basis = EtcdSettings.AreSet(text) ? EtcdSettings.RestoreUrls(text, host) : EtcdSettings.Create(host);
            return EtcdSettings.Complete(basis, order.RestrictsPeers);
        }
    }

    /// <summary>Null for a host without a pooler, or with an external one.</summary>
    public DeclaredPooler? Pooler => host.OwnPooler is { } pooler ? new(host, pooler, order, present) : null;

    public static DeclaredFile EtcdDropIn => DeclaredFile.DropIn(HostRoles.EtcdUnit, HostTexts.EtcdUnit);

    /// <summary>The drop-ins of the host's units, and the files that those name.</summary>
    public IEnumerable<DeclaredFile> UnitFiles(long openSslVersion)
    {
        if (host.Node is not null)
        {
            yield return DeclaredFile.DropIn(HostRoles.AgentUnit, HostTexts.AgentUnit(host));
        }

        if (host.Witness is not null)
        {
            yield return DeclaredFile.DropIn(HostRoles.ObserverUnit, HostTexts.ObserverUnit(host.Name));
        }

        if (host.RunsEtcd)
        {
            yield return EtcdDropIn;
        }

        if (host.OwnPooler is not null)
        {
            // With two sites, PgBouncer starts only when "pgcluster pooler-gate" allows it for the host's site. A host at neither site has
            // "" as its site, and starts PgBouncer without that check.
            var isAtSite = host.Config.HasSites && host.Site != "";
            yield return DeclaredFile.DropIn(HostRoles.PoolerUnit, isAtSite ? HostTexts.GatedPoolerUnit(host.Site) : HostTexts.PoolerUnit);
            yield return new(PoolerTlsGroups.Path, PoolerTlsGroups.Text(openSslVersion), FileOwner.Root);
        }
    }

    /// <summary>The certificates and secrets of the cluster directory, and the inherited files that the host lacks.</summary>
    /// <param name="serverFolder">The directory of postgresql.conf, if a base backup does not include it.</param>
    public IEnumerable<DeclaredFile> Copies(string? serverFolder)
    {
        var inherited = order.Inherited
            .Where(file => !present.Exists(file.Path) || IsSampleOfBackups(file.Path))
            .ExceptBy(order.Files.Select(file => file.Path), file => file.Path)
            .ToList();

        // The host gets two kinds of inherited files: those that its configuration names, and (in the second loop) those in serverFolder.
        var configured = inherited.IntersectBy(host.Files.Select(file => file.Path), file => file.Path);
        foreach (var file in order.Files.Concat(configured))
        {
            yield return new(file.Path, file.Content, OwnerOf(file));
        }

        foreach (var file in inherited)
        {
            if (serverFolder is not null && file.Path.StartsWith(serverFolder, StringComparison.Ordinal))
            {
                var content = ListenAddresses.InCopy(file.Content, host.Address);
                yield return new(file.Path, content, FileOwner.Daemons) { IsPublic = !file.IsSecret };
            }
        }
    }

    private static FileOwner OwnerOf(FileCopy file)
    {
        if (Path.GetDirectoryName(file.Path) == EtcdSettings.Folder)
        {
            return FileOwner.Etcd;
        }

        return file.IsSecret ? FileOwner.Daemons : FileOwner.Root;
    }

    /// <summary>True for a backup.config_file without any stanza, such as the one that pgBackRest's package has just installed.</summary>
    private bool IsSampleOfBackups(string path) => path == host.Config.Backup.ConfigFile && present.Read(path)
        .Split('\n', StringSplitOptions.TrimEntries)
        .All(line => !line.StartsWith('[') || line.StartsWith("[global", StringComparison.Ordinal));
}
