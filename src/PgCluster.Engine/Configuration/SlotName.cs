namespace PgCluster.Engine.Configuration;

/// <summary>Names of the physical replication slots that keep WAL for the cluster's nodes.</summary>
internal static class SlotName
{
    /// <summary>The prefix of every slot that PgCluster names.</summary>
    public const string Prefix = "pgcluster_";

    /// <summary>
    /// See <see cref="Engine.Replication.SlotHorizon"/>. No node has this slot, because a node's name begins with a letter or digit.
    /// </summary>
    public const string Anchor = Prefix + "_anchor";

    // NAMEDATALEN - 1. The server would truncate a longer name, so lookups would fail.
    private const int MaxLength = 63;

    /// <summary>The longest name of a node that has a slot.</summary>
    public static int LongestNode => MaxLength - Prefix.Length;

    /// <summary>True for a slot that PgCluster has named.</summary>
    public static bool IsOurs(string slot) => slot.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>True for the slot of a present or former node.</summary>
    public static bool IsOfNode(string slot) => IsOurs(slot) && slot != Anchor;

    /// <summary>The slot of a node: lower case letters, digits and underscores, as PostgreSQL has it.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/> when the name is too long.</exception>
    public static string Of(string node)
    {
        ArgumentException.ThrowIfNullOrEmpty(node);
        var name = Prefix + string.Concat(node.Select(c => char.IsAsciiLetterOrDigit(c) ? char.ToLowerInvariant(c) : '_'));
        return name.Length <= MaxLength
            ? name
            : throw new PgClusterException(
                Reason.InvalidArgument,
                $"node name '{node}' is too long for a replication slot: '{name}' has more than {MaxLength} characters")
            {
                Target = node,
            };
    }

    /// <summary>The slots of these nodes, by node.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/> when two nodes would share one.</exception>
    public static IReadOnlyDictionary<string, string> OfAll(IEnumerable<string> nodes)
    {
        var slots = new Dictionary<string, string>(StringComparer.Ordinal);
        var owners = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var node in nodes.Distinct(StringComparer.Ordinal))
        {
            var slot = Of(node);
            if (!owners.TryAdd(slot, node))
            {
                throw new PgClusterException(
                    Reason.InvalidArgument,
                    $"nodes '{owners[slot]}' and '{node}' would share the replication slot '{slot}'; rename one of them")
                {
                    Target = node,
                };
            }

            slots[node] = slot;
        }

        return slots;
    }
}
