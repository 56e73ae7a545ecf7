using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Derives the state of nodes that still run the pgsql-cluster-manager agent, which does not report on its server. The sources are a
/// PgCluster agent's report on Pacemaker, and the primary's list of streaming standbys.
/// </summary>
internal static class PgcmNodes
{
    /// <summary>Completes the observations of those nodes from the other nodes' reports.</summary>
    /// <param name="nodes">The nodes as their own agents report them.</param>
    public static IReadOnlyList<NodeObservation> Seen(IReadOnlyList<NodeObservation> nodes)
    {
        var theirs = nodes.Where(n => n.IsPgcm).Select(n => n.Name).ToHashSet(StringComparer.Ordinal);
        if (theirs.Count == 0)
        {
            return nodes;
        }

        var believed = nodes.Where(n => n.Pacemaker is { Error: null }).ToArray();
        var seer = believed.FirstOrDefault(n => n.Pacemaker!.Primary == n.Name) ?? believed.FirstOrDefault();
        return [.. nodes.Select(n => theirs.Contains(n.Name) ? Theirs(n, seer, nodes) : Ours(n, seer, theirs))];
    }

    private static NodeObservation Theirs(NodeObservation node, NodeObservation? seer, IReadOnlyList<NodeObservation> nodes)
    {
        if (seer?.Pacemaker?.Of(node.Name) is not { } member)
        {
            var unseen = seer is null
                ? "no PgCluster agent can reach a Pacemaker partition with quorum"
                : $"Pacemaker on {seer.Name} does not list this node";
            return node with { Node = node.Node with { State = NodeState.Unknown, Evidence = $"pgsql-cluster-manager agent; {unseen}" } };
        }

        // Pacemaker's status may predate a change of the primary, so the primary's list of standbys takes precedence.
        var writer = seer.IsRunningPrimary && seer.Pacemaker!.Primary == seer.Name ? seer.Postgres : null;
        var peer = writer?.Standbys.FirstOrDefault(p => p.Name == node.Name && p.State == "streaming");
        var streams = member.SyncState != SyncState.None && (writer is null || peer is not null);
        var lost = member.SyncState != SyncState.None && !streams;
        return node with
        {
            Node = node.Node with
            {
                Role = member.Role,
                State = lost ? NodeState.NotStreaming : member.State,
                SyncState = streams ? member.SyncState : SyncState.None,
                Timeline = streams || member.Role == NodeRole.Primary ? writer?.Timeline ?? TimelineOf(nodes) : 0,
                LagBytes = writer?.Lsn is { } written ? peer?.ReplayLsn?.BytesBehind(written) : null,
                Upstream = streams ? seer.Pacemaker!.Primary : null,
                Evidence =
                    $"pgsql-cluster-manager agent; Pacemaker on {seer.Name} reports: "
                        + $"{member.Evidence}{(lost ? $"; it does not stream from {seer.Name}" : "")}",
            },
        };
    }

    /// <summary>Takes a standby's synchronous state from Pacemaker when the primary has no PgCluster agent to report it.</summary>
    private static NodeObservation Ours(NodeObservation node, NodeObservation? seer, HashSet<string> theirs) =>
        seer?.Pacemaker is { Primary: { } primary } seen && theirs.Contains(primary)
            && node.Node is { Role: NodeRole.Standby, State: NodeState.Running } && seen.Of(node.Name) is { } member
            ? node with { Node = node.Node with { SyncState = member.SyncState } }
            : node;

    /// <summary>A streaming standby is on its primary's timeline.</summary>
    private static int TimelineOf(IReadOnlyList<NodeObservation> nodes) =>
        nodes.Where(n => n.Postgres is { Role: NodeRole.Standby, State: NodeState.Running }).Select(n => n.Node.Timeline).DefaultIfEmpty()
            .Max();
}
