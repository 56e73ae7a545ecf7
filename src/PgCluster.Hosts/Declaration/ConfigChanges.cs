namespace PgCluster.Hosts;

/// <summary>Compares a host's configuration with the one that is to replace it.</summary>
internal static class ConfigChanges
{
    /// <summary>The names of the options and lists that differ.</summary>
    public static IEnumerable<string> Between(ClusterConfig before, ClusterConfig after) =>
        Values(before).Except(Values(after)).Concat(Values(after).Except(Values(before))).Select(value => value.Name).Distinct();

    /// <summary>Refuses the changes after which the daemons would no longer find their cluster, server or pooler.</summary>
    /// <param name="changesAddress">True if the operation moves the host to another address.</param>
    public static IEnumerable<PreflightCheck> Check(HostRoles before, HostRoles after, bool changesAddress = false)
    {
        var changed = FixedOptions(before).Except(FixedOptions(after)).ToList();
        if (!changesAddress)
        {
            changed.AddRange(Addresses(before).Except(Addresses(after)));
        }

        // An option without an old value belongs to a role that the host did not have.
        foreach (var (option, value) in changed.Where(option => option.Value is not null))
        {
            yield return new("FixedOption", CheckStatus.Failed, $"{option} of the running host {before.Name} cannot be changed",
                $"set it back to {value}; to move a node, replace its host with Add-PgClusterNode -Install -Replace",
                Reason.InvalidConfiguration);
        }

        if (!before.Config.Postgres.AllowFrom.SequenceEqual(after.Config.Postgres.AllowFrom))
        {
            yield return new("FixedOption", CheckStatus.Failed, "postgres.allow_from applies only when a cluster is created",
                "undo that edit, and use Add-PgClusterAccess or Remove-PgClusterAccess", Reason.InvalidConfiguration);
        }

        var (was, now) = (before.Config.Postgres, after.Config.Postgres);
        if (was.Locale != now.Locale || was.Encoding != now.Encoding)
        {
            yield return new("FixedOption", CheckStatus.Failed,
                "postgres.locale and postgres.encoding apply only when a cluster is created",
                $"set them back to {was.Locale} and {was.Encoding}; CREATE DATABASE accepts others for a new database",
                Reason.InvalidConfiguration);
        }
    }

    private static (string Option, object? Value)[] Addresses(HostRoles host) =>
        [("nodes.host", host.Node?.Host), ("nodes.agent", host.Node?.Agent), ("witnesses.host", host.Witness?.Host)];

    /// <summary>The options that a running host cannot change. A value is null if the host does not have that role.</summary>
    private static (string Option, object? Value)[] FixedOptions(HostRoles host) =>
    [
        ("cluster.name", host.Config.Name), ("cluster.manager", host.Config.Manager), ("etcd.namespace", host.Config.Etcd.Namespace),
        ("etcd.primary_key", host.Config.Etcd.PrimaryKey), ("etcd.peer_port", host.Config.Etcd.PeerPort), ("nodes.port", host.Node?.Port),
        ("ownership.etcd", host.Config.Ownership.Etcd.ToString().ToLowerInvariant()),
        ("nodes.data_directory", host.Node?.DataDirectory), ("nodes.site", host.Node?.Site),
        ("poolers.name", host.Pooler?.Name), ("poolers.port", host.Pooler?.Port), ("poolers.config_file", host.Pooler?.ConfigFile),
        ("poolers.template_file", host.Pooler?.TemplateFile), ("poolers.socket_directory", host.Pooler?.SocketDirectory),
    ];

    /// <summary>
    /// Every option that is set. The name is what a change is reported as: the option's path, or the header of an array of tables. The
    /// value is a text that identifies the table, the option and its value.
    /// </summary>
    private static IEnumerable<(string Name, string Value)> Values(ClusterConfig config)
    {
        foreach (var section in ConfigSchema.Sections)
        {
            foreach (var (table, options) in section.Write(config))
            {
                foreach (var set in options)
                {
                    yield return (section.IsArray ? section.Header : set.Option.Path, $"{table}.{set.Option.Name}={set.Value}");
                }
            }
        }
    }
}
