namespace PgCluster.Engine.Features.Membership;

/// <summary>The options of a node that can be changed while it runs.</summary>
internal static class NodeSettings
{
    /// <summary>The options in which two nodes differ, for example weight: 0 -> 10.</summary>
    public static IReadOnlyList<string> Differences(NodeConfig from, NodeConfig to) =>
        [.. NodeOption.All.Where(o => o.Text(from) != o.Text(to)).Select(o => $"{o.Name}: {o.Text(from)} -> {o.Text(to)}")];

    /// <summary>
    /// The <see cref="Differences"/> between the file and the options in effect; none for a node that the file does not have.
    /// </summary>
    /// <param name="now">The configuration in effect.</param>
    public static IReadOnlyList<string> Overrides(ClusterConfig file, ClusterConfig now, string name) =>
        file.Nodes.FirstOrDefault(n => n.Name == name) is { } written && now.Nodes.FirstOrDefault(n => n.Name == name) is { } inEffect
            ? Differences(written, inEffect)
            : [];

    /// <summary>A record with the options that <paramref name="change"/> sets.</summary>
    internal static MemberRecord Change(MemberRecord record, MemberRecord change) =>
        NodeOption.All.Aggregate(record with { By = change.By }, (merged, option) => option.Merge(merged, change));
}
