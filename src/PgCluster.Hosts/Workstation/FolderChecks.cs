namespace PgCluster.Hosts;

/// <summary>Checks that a cluster directory can be applied to the hosts.</summary>
internal static class FolderChecks
{
    public static IEnumerable<PreflightCheck> Layout(ClusterFolder folder)
    {
        var config = folder.Config;
        List<(string Option, string File, string Expected)> files =
        [
            ("tls.ca_file", config.Tls.CaFile, "tls/ca.pem"), ("tls.cert_file", config.Tls.CertFile, "tls/host.pem"),
            ("tls.key_file", config.Tls.KeyFile, "tls/host.key"), ("postgres.password_file", config.Postgres.PasswordFile, "pgpass"),
        ];
        if (config.Ownership.OwnsEtcd)
        {
            files.AddRange(
                ("etcd.ca_file", config.Etcd.CaFile, "etcd/ca.pem"), ("etcd.cert_file", config.Etcd.CertFile, "etcd/host.pem"),
                ("etcd.key_file", config.Etcd.KeyFile, "etcd/host.key"));
        }

        foreach (var check in SharedFiles(folder))
        {
            yield return check;
        }

        foreach (var (option, _, expected) in files.Where(file => folder.NameOf(file.File) != file.Expected))
        {
            yield return Failed($"{option} does not name the file that PgCluster maintains", $"set it to {TomlText.Quote(expected)}");
        }

        if (config.Tls.Operators.Count == 0)
        {
            yield return Failed("tls.operators is empty", $"list {ClusterBlueprint.Operator} in it");
        }

        var addresses = HostRoles.All(config).Select(host => host.Address);
        var lacksMembers = config.Ownership.OwnsEtcd && EtcdPlacement.Current(config).Count == 0;
        if (lacksMembers && config.Etcd.Endpoints.Any(url => addresses.Contains(new Uri(url).DnsSafeHost)))
        {
            yield return Failed("only some of etcd.endpoints are on nodes or witnesses",
                "restore the table of that host, or remove the endpoint of a lost host and run Repair-PgCluster");
        }

        foreach (var check in HostChecks.Distinct(
            HostRoles.All(config).Select(host => (host.Name, host.Address)), folder.Readers.Keys.Union(config.Tls.Operators)))
        {
            yield return check with { Remedy = "give each host, operator and reader a name of its own" };
        }
    }

    /// <summary>Checks the files that the workstation needs as well as the hosts. They must be in the directory.</summary>
    public static IEnumerable<PreflightCheck> SharedFiles(ClusterFolder folder)
    {
        var config = folder.Config;
        List<(string Option, string File)> files = [("certificate.ca_file", config.Certificate.CaFile)];
        if (!config.Ownership.OwnsEtcd)
        {
            files.AddRange(ExternalStore.FilesOf(config.Etcd));
        }

        foreach (var (option, file) in files.Where(one => one.File.Length > 0))
        {
            var isRelative = folder.NameOf(file) is { } name && folder.In(name) == file && !ClusterFolder.IsGenerated(name, config);
            if (!isRelative || folder.ContentOf(file).Length == 0)
            {
                yield return Failed($"{option} names {file}, but this machine needs that file as well as the hosts",
                    "put a copy beside the configuration file, and name it by a relative path outside tls/");
            }
        }
    }

    /// <param name="running">The nodes that the cluster has.</param>
    /// <param name="ignored">The hosts that the operation adds, removes or skips.</param>
    public static IEnumerable<PreflightCheck> Membership(
        ClusterConfig file, IReadOnlyCollection<string> running, IEnumerable<string> ignored) =>
    [
        .. running.Except([.. file.Nodes.Select(node => node.Name), .. ignored]).Select(name => Failed(
            $"the cluster has the node {name}, which cluster.toml does not list",
            $"use the current cluster directory, or repeat the command that added {name}, or restore its table")),
        .. file.Nodes.Select(node => node.Name).Except([.. running, .. ignored]).Select(name => Failed(
            $"cluster.toml lists {name}, which was removed from the cluster", $"run Remove-PgClusterNode {name} -Uninstall")),
    ];

    /// <summary>
    /// One warning for each exported credential, for use when etcd moves. Such a credential has its own copy of cluster.toml, which no
    /// command updates.
    /// </summary>
    public static IEnumerable<PreflightCheck> ExportedEndpoints(ClusterFolder folder) =>
        StoreAccess.Users(folder.Config, folder.Readers).Keys.Except([folder.Operator, .. folder.Hosts.Select(host => host.Name)])
            .Select(name => new PreflightCheck(
                "OtherCredentials", CheckStatus.Warning, $"the exported credential of {name} names the former members of etcd",
                $"replace its cluster.toml with {folder.ConfigFile}, and restart any daemon that uses it"));

    public static PreflightCheck Failed(string evidence, string remedy) =>
        new("ClusterDirectory", CheckStatus.Failed, evidence, remedy, Reason.InvalidConfiguration);
}
