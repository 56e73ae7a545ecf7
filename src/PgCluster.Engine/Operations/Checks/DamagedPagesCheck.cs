using static System.FormattableString;

namespace PgCluster.Engine.Operations;

/// <summary>Warns of servers that have read a page with a wrong checksum. It knows nothing of unread pages.</summary>
internal static class DamagedPagesCheck
{
    public const string Name = "DamagedPages";

    public static IEnumerable<PreflightCheck> Run(ClusterView view) =>
        view.Nodes.SelectMany(node => Judge(node.Name, node.Name == view.Primary?.Name, node.Serving?.ChecksumFailures));

    public static IEnumerable<PreflightCheck> Judge(string node, bool isPrimary, IReadOnlyDictionary<string, long>? failures)
    {
        if (failures is not { Count: > 0 })
        {
            return [];
        }

        string[] databases = [.. failures.Keys.Order(StringComparer.Ordinal)];
        var evidence = Invariant($"{node} has read a page with a wrong checksum in {string.Join(", ", databases)} ")
            + Invariant($"(checksum_failures: {failures.Values.Sum()})");
        var repair = $"run Repair-PgClusterNode {node} -Method Clone";
        var remedy = isPrimary
            ? $"check the host's storage; move the primary with Invoke-PgFailover, and {repair}; if every node is damaged, restore a backup"
            : $"check the host's storage, and {repair}";
        return [new(Name, CheckStatus.Warning, evidence, remedy) { Node = node, Objects = databases }];
    }
}
