namespace PgCluster.Engine.Cluster;

/// <summary>
/// Holds the members of the store to the rules of a configuration file: their words end up in pg_hba.conf, in paths and in metrics.
/// </summary>
internal static class MemberRule
{
    /// <summary>The records that are left out as a whole, by name, each with what is wrong.</summary>
    /// <param name="members">What stands in the store.</param>
    public static IReadOnlyDictionary<string, string> Refused(ClusterConfig file, Members members)
    {
        var refused = new Dictionary<string, string>(StringComparer.Ordinal);

        // Nothing else is read of a removed one, and without its record it would be a member again.
        foreach (var (name, record) in members.Records.Where(r => !r.Value.Removed))
        {
            if (MistakeIn(name, record) is { } mistake)
            {
                refused[name] = mistake;
            }
        }

        while (FindClash(file, members.Without(refused.Keys)) is var (name, clash))
        {
            refused[name] = clash;
        }

        return refused;
    }

    /// <summary>
    /// The node as its own agent takes it. Its file says where data and log are, or whoever writes to etcd would have a server of their
    /// choice copied to a new place and started, or its log appended to any file.
    /// </summary>
    /// <param name="file">What that agent's file says.</param>
    /// <param name="node">The node as the cluster has it.</param>
    /// <param name="holdsServer">
    /// Whether a directory has a server already: one that an earlier version has put there is not left for an older one.
    /// </param>
    public static NodeConfig WithOwnPaths(ClusterConfig file, NodeConfig node, Func<string, bool> holdsServer)
    {
        var own = file.Nodes.FirstOrDefault(n => n.Name == node.Name);
        return node with
        {
            DataDirectory = own is { DataDirectory.Length: > 0 } && !holdsServer(node.DataDirectory)
                ? own.DataDirectory
                : node.DataDirectory,
            LogFile = own is { LogFile.Length: > 0 } ? own.LogFile
                : node.LogFile.EndsWith(".log", StringComparison.Ordinal) ? node.LogFile
                : "",
        };
    }

    /// <summary>What a file would be refused for; null when nothing is.</summary>
    internal static string? MistakeIn(string name, MemberRecord record) =>
        Check("name", ConfigKinds.Name, name)
        ?? Check("host", ConfigKinds.Host, record.Host)
        ?? (record.Port is { } port && !HostPort.IsPort(port) ? "its port is not a valid TCP port" : null)
        ?? Check("agent", ConfigKinds.Address, record.Agent)
        ?? Check("http", ConfigKinds.Address, record.Http)
        ?? (record.DataDirectory?.StartsWith('/') == false ? "its data_directory is not an absolute path" : null)
        ?? Check("data_directory", ConfigKinds.Text, record.DataDirectory)
        ?? Check("log_file", ConfigKinds.Text, record.LogFile)
        ?? Check("failure_domain", ConfigKinds.Text, record.FailureDomain?.Trim())
        ?? (record.SyncPriority < 0 ? "its sync_priority is negative" : null)
        ?? record.ReplicateFrom?.Select(node => Check("replicate_from", ConfigKinds.Name, node ?? "")).FirstOrDefault(m => m is not null)
        ?? record.Tags?.Select(tag => Check("tag", ConfigKinds.Text, tag ?? "\0")).FirstOrDefault(m => m is not null);

    private static string? Check<T>(string option, ConfigKind<T> kind, string? text) =>
        text is not null && kind.Parse(text, null).Expected is { } expected ? $"its {option} is not {expected}" : null;

    /// <summary>Of two that have one name, slot or address, the one that was written later.</summary>
    private static (string Name, string Clash)? FindClash(ClusterConfig file, Members members)
    {
        var config = MemberOverlay.ApplyUnchecked(file, members);
        var placing = members.Records.Where(r => r.Value is not { Host: null, Port: null, Agent: null }).Select(r => r.Key);
        foreach (var (paths, message) in ConfigRules.NodesApart(config))
        {
            var clashing = config.Nodes.Where((_, i) => paths.Any(path => path.StartsWith($"nodes[{i}].", StringComparison.Ordinal)))
                .Select(n => n.Name);
            if (placing.Intersect(clashing, StringComparer.Ordinal).LastOrDefault() is { } name)
            {
                return (name, message);
            }
        }

        return null;
    }
}
