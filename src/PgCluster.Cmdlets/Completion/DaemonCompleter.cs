namespace PgCluster.Cmdlets;

/// <summary>Names that daemons of the connected cluster would have: of its nodes' agents and its poolers' proxies.</summary>
public sealed class DaemonCompleter : NameCompleter
{
    /// <inheritdoc/>
    private protected override IEnumerable<string> Names(RunspaceSessions state, ClusterNames cluster) =>
        [.. cluster().Nodes.Select(n => $"supervise-{n}"), .. cluster().Poolers.Select(p => $"proxy-{p}")];
}
