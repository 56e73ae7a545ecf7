using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>The options of a node that can be changed while it runs.</summary>
internal static class NodeSettings
{
    /// <summary>The options in which two nodes differ, for example weight: 0 -> 10.</summary>
    public static IReadOnlyList<string> Differences(NodeConfig from, NodeConfig to) =>
    [
        .. Values(from).Zip(Values(to)).Where(pair => pair.First != pair.Second)
            .Select(pair => $"{pair.First.Option}: {pair.First.Value} -> {pair.Second.Value}"),
    ];

    /// <summary>
    /// The <see cref="Differences"/> between the file and the options in effect; none for a node that the file does not have.
    /// </summary>
    /// <param name="now">The configuration in effect.</param>
    public static IReadOnlyList<string> Overrides(ClusterConfig file, ClusterConfig now, string name) =>
        file.Nodes.FirstOrDefault(n => n.Name == name) is { } written && now.Nodes.FirstOrDefault(n => n.Name == name) is { } inEffect
            ? Differences(written, inEffect)
            : [];

    /// <summary>A record with the options that <paramref name="change"/> sets.</summary>
    internal static MemberRecord Change(MemberRecord record, MemberRecord change) => record with
    {
        FailureDomain = change.FailureDomain ?? record.FailureDomain,
        Weight = change.Weight ?? record.Weight,
        NoFailover = change.NoFailover ?? record.NoFailover,
        NoSync = change.NoSync ?? record.NoSync,
        SyncPriority = change.SyncPriority ?? record.SyncPriority,
        ReplicateFrom = change.ReplicateFrom ?? record.ReplicateFrom,
        CloneFrom = change.CloneFrom ?? record.CloneFrom,
        NoLoadBalance = change.NoLoadBalance ?? record.NoLoadBalance,
        Tags = change.Tags ?? record.Tags,
        By = change.By,
    };

    private static (string Option, string Value)[] Values(NodeConfig node) =>
    [
        ("failure_domain", OrNone(node.FailureDomain)),
        ("weight", node.Weight.ToString(CultureInfo.InvariantCulture)),
        ("no_failover", Flag(node.NoFailover)),
        ("no_sync", Flag(node.NoSync)),
        ("sync_priority", node.SyncPriority.ToString(CultureInfo.InvariantCulture)),
        ("replicate_from", OrNone(string.Join(' ', node.ReplicateFrom))),
        ("clone_from", Flag(node.CloneFrom)),
        ("no_load_balance", Flag(node.NoLoadBalance)),
        ("tags", OrNone(string.Join(' ', node.Tags))),
    ];

    private static string OrNone(string text) => text.Length == 0 ? "none" : text;

    private static string Flag(bool value) => value ? "true" : "false";
}
