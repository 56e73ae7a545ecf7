using System.Net;

namespace PgCluster.Hosts;

/// <summary>Finds the mistakes of a prepared file that its syntax and the rules of every configuration allow.</summary>
internal static class PreparedChecks
{
    private const string Name = "PreparedFile";
    private const int FirstUnprivilegedPort = 1024;

    // The setup creates these files, roles and services itself, so a new cluster cannot have other values.
    private static readonly string[] SetByPgCluster =
    [
        "cluster.manager", "tls.ca_file", "tls.cert_file", "tls.key_file", "postgres.user", "postgres.replication_user",
        "postgres.password_file", "postgres.ca_file", "nodes.config_file", "poolers.user", "poolers.password_file", "poolers.database",
        "poolers.ca_file", "poolers.socket_directory", "poolers.config_file", "poolers.template_file",
    ];

    private static readonly string[] EtcdLogin = ["etcd.user", "etcd.password_file", "etcd.ca_file", "etcd.cert_file", "etcd.key_file"];

    /// <summary>The mistakes that show without the hosts.</summary>
    /// <param name="defaults">The configuration that the same hosts would get without a file.</param>
    public static IEnumerable<PreflightCheck> OfNewCluster(ClusterConfig config, ClusterConfig defaults)
    {
        foreach (var (option, _) in ValuesOf(config).Except(ValuesOf(defaults)).DistinctBy(value => value.Option))
        {
            var alternative = EtcdLogin.Contains(option) ? ", or set ownership.etcd = \"external\" to use an existing etcd" : "";
            yield return Failed($"New-PgCluster chooses {option} itself", $"remove that option{alternative}");
        }

        if (!config.Ownership.OwnsPoolers && config.Poolers.Count > 0)
        {
            yield return Failed("an external pooler needs a template, which a new host does not have",
                "create the cluster without [[poolers]], and add them with Update-PgCluster");
        }

        if (config.Postgres.AllowFrom.Count == 0)
        {
            yield return Failed("postgres.allow_from is missing", "list the networks that applications connect from");
        }

        if (config.Tls.Operators.Count == 0)
        {
            yield return Failed("tls.operators is empty", $"list {ClusterBlueprint.Operator} in it, or remove that option");
        }

        if (config.HasSites || config.Witnesses.Count > 1 || config.Poolers.Any(pooler => pooler.Node.Length == 0))
        {
            yield return Failed("a new cluster has one site, at most one witness, and poolers only on its nodes",
                "create it without the other hosts, and add those with Add-PgClusterNode -Install");
        }

        foreach (var check in OfEtcd(config).Concat(HostRoles.All(config).SelectMany(OfHost)))
        {
            yield return check;
        }
    }

    /// <summary>The changes that a prepared file must not make to what an adoption has found. An update can make most of them.</summary>
    public static IEnumerable<PreflightCheck> OfAdoption(ClusterConfig found, ClusterConfig wanted)
    {
        foreach (var option in ConfigChanges.Between(found, wanted).Where(IsFixedInAdoption))
        {
            yield return Failed($"{option} cannot be chosen in an adoption", "remove it from the file, and change it afterwards");
        }

        foreach (var host in HostRoles.All(wanted))
        {
            var server = found.Nodes.FirstOrDefault(node => node.Name == host.Name);
            var isThatServer = server is not null && host.Node is { } declared
                && (server.Host, server.Port, server.DataDirectory) == (declared.Host, declared.Port, declared.DataDirectory);
            if (!isThatServer)
            {
                yield return Failed($"no server runs as {host.Name} with the host, port and data_directory of the file",
                    "name the running nodes in the file, and omit those options");
            }

            foreach (var check in FindWrongListeners(host).Where(_ => host.Node != server))
            {
                yield return check;
            }
        }

        static bool IsFixedInAdoption(string option) => SetByPgCluster.Contains(option)
            || option is "cluster.name" or "[[poolers]]" or "patroni.urls" or "certificate.cert_file" or "virtual_address.ip"
            || option.StartsWith("ownership.", StringComparison.Ordinal);
    }

    /// <summary>The changes that <c>Update-PgCluster</c> cannot apply.</summary>
    public static IEnumerable<PreflightCheck> OfChange(ClusterConfig before, ClusterConfig after)
    {
        if (before.Name != after.Name)
        {
            return [Failed($"the file describes the cluster {after.Name}, not {before.Name}", "connect to that cluster")];
        }

        List<PreflightCheck> checks = [];
        var movesMembers = before.Ownership.OwnsEtcd && !before.Etcd.Endpoints.ToHashSet().SetEquals(after.Etcd.Endpoints);
        if (movesMembers || before.Etcd.Epoch != after.Etcd.Epoch)
        {
            checks.Add(Failed("etcd.endpoints and etcd.epoch follow the hosts of a running cluster", "remove them from the file"));
        }

        foreach (var host in HostRoles.All(after))
        {
            if (HostRoles.Find(before, host.Name) is { } present)
            {
                checks.AddRange(ConfigChanges.Check(present, host));
                checks.AddRange(FindWrongListeners(host));
            }
            else
            {
                checks.Add(Failed($"the cluster has no host {host.Name}",
                    $"remove its table, or first run Add-PgClusterNode {host.Name} {host.Address} -Install"));
            }
        }

        return checks;
    }

    /// <summary>The mistakes that the survey of a new host shows.</summary>
    /// <param name="nodes">The surveys of all nodes.</param>
    public static IEnumerable<PreflightCheck?> OnHost(HostRoles host, HostSurvey survey, IReadOnlyList<HostSurvey> nodes, int version)
    {
        var address = IPAddress.Parse(host.Address);
        if (!survey.OwnAddresses.Select(IPAddress.Parse).Contains(address) || !IPAddress.Parse(survey.Address).Equals(address))
        {
            yield return new("HostAddress", CheckStatus.Failed,
                $"ssh does not reach {host.Name} at {host.Address}, or that is not one of its addresses",
                "correct its host in the file, or its destination in -Node", Reason.InvalidConfiguration);
        }

        yield return ExternalStore.FindUnreachable(survey, host.Config.Etcd);
        foreach (var file in survey.MissingFiles)
        {
            yield return new("Files", CheckStatus.Failed, $"{file} does not exist on {host.Name}",
                "copy it there, or put it beside the prepared file and name it by a relative path", Reason.InvalidConfiguration);
        }

        if (host.Node is null)
        {
            yield break;
        }

        foreach (var directory in host.ServerDirectories.Select(survey.DirectoryAt))
        {
            yield return DirectoryChecks.FindUnmounted(host.Name, directory)
                ?? DirectoryChecks.FindForgottenVolume(host.Name, directory, nodes)
                ?? DirectoryChecks.FindUnusable(host.Name, directory);
        }

        yield return FindWrongLocale(host.Config.Postgres, survey);
        foreach (var check in HostChecks.RequestedPackages(survey, host.Config.Postgres, version))
        {
            yield return check;
        }
    }

    private static PreflightCheck? FindWrongLocale(PostgresConfig postgres, HostSurvey survey)
    {
        if (HostPlatform.Current.FindCharset(survey, postgres.Locale) is not { } charset)
        {
            return new("HostLocale", CheckStatus.Failed, $"{survey.Name} has no locale {postgres.Locale}, and no package provides it",
                "correct postgres.locale; it has a form such as en_US.UTF-8", Reason.InvalidConfiguration);
        }

        if (ServerEncoding.Suits(postgres.Encoding, postgres.Locale, charset))
        {
            return null;
        }

        var remedy = ServerEncoding.OfCharset(charset) is { } encoding
            ? $"set postgres.encoding to {encoding}, or choose another locale"
            : "choose a locale that ends with .UTF-8";
        return new("HostLocale", CheckStatus.Failed,
            $"the locale {postgres.Locale} has the character set {charset}, which does not match the encoding {postgres.Encoding}", remedy,
            Reason.InvalidConfiguration);
    }

    private static IEnumerable<PreflightCheck> OfEtcd(ClusterConfig config)
    {
        if (!config.Ownership.OwnsEtcd)
        {
            yield break;
        }

        var members = EtcdPlacement.Current(config);
        var hasOneTlsPort = members.Values.All(url => url.Scheme == Uri.UriSchemeHttps && url.Port == EtcdPlacement.ClientPortOf(config));
        var includesWitness = config.Witnesses.All(witness => members.ContainsKey(witness.Name));
        if (members.Count is not (3 or 5) || !hasOneTlsPort || !includesWitness)
        {
            yield return Failed("etcd.endpoints are not three or five of the file's hosts, including any witness, with https and one port",
                "correct that option, or remove it; for an existing etcd, set ownership.etcd = \"external\"");
        }
    }

    private static IEnumerable<PreflightCheck> OfHost(HostRoles host)
    {
        // The certificates and etcd's listeners need addresses.
        if (!IPAddress.TryParse(host.Address, out var address) || address.ToString() != host.Address)
        {
            yield return Failed($"the host of {host.Name} is {host.Address}", "write its IP address, in the shortest form");
        }

        string?[] listeners = [host.Node?.Agent.Host, host.Node?.Http.Host, host.Pooler?.Host, host.Pooler?.Keeper.Host];
        if (listeners.FirstOrDefault(listener => listener is not null && listener != host.Address) is { } other)
        {
            yield return Failed($"{host.Name} is at {host.Address}, but its agent or pooler is at {other}", "use one address for both");
        }

        if (host is { Node: { } node, Pooler: { } pooler } && pooler.Keeper != node.Agent)
        {
            yield return Failed($"the pooler of {host.Name} has another controller than its agent", "remove poolers.keeper");
        }

        if (host.Node is { DataDirectory.Length: 0 } || host.ServerDirectories.Any(directory => !IsPlainPath(directory)))
        {
            yield return Failed($"a directory of {host.Name} is not an absolute path of a directory below /",
                "write it like /srv/pgdata/shop, without a final slash, quotes, or .. in it");
        }

        foreach (var check in FindWrongListeners(host))
        {
            yield return check;
        }
    }

    private static IEnumerable<PreflightCheck> FindWrongListeners(HostRoles host)
    {
        foreach (var options in host.Ports.GroupBy(one => one.Port, one => one.Option))
        {
            var names = string.Join(" and ", options);
            if (options.Count() > 1)
            {
                yield return Failed(Invariant($"{names} of {host.Name} both use the port {options.Key}"), "give each its own port");
            }
            else if (options.Key < FirstUnprivilegedPort)
            {
                yield return Failed(Invariant($"{names} of {host.Name} has the port {options.Key}, which only root may use"),
                    Invariant($"choose a port from {FirstUnprivilegedPort} on"));
            }
        }

        if (host.Node?.Status is { IsWildcard: false } status && status.Host != host.Address)
        {
            yield return Failed($"{host.Name} is at {host.Address}, but its nodes.status is at {status.Host}",
                "use the node's address, or 0.0.0.0 for all of its addresses");
        }
    }

    private static bool IsPlainPath(string path) =>
        path.Split('/') is ["", .. var parts] && parts.All(part => part is not ("" or "." or "..")) && !path.ContainsAny('"', '\\', '|');

    private static IEnumerable<(string Option, string Value)> ValuesOf(ClusterConfig config) => ConfigSchema.Sections
        .SelectMany(section => section.Write(config))
        .SelectMany(table => table.Values)
        .Where(set => SetByPgCluster.Contains(set.Option.Path) || (config.Ownership.OwnsEtcd && EtcdLogin.Contains(set.Option.Path)))
        .Select(set => (set.Option.Path, set.Value));

    private static PreflightCheck Failed(string evidence, string remedy) =>
        new(Name, CheckStatus.Failed, evidence, remedy, Reason.InvalidConfiguration);
}
