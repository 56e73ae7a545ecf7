using System.Globalization;
using PgCluster.Engine.Health;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Decides whether a node is ready: its agent responds, PostgreSQL runs in the assigned role, a standby streams on the primary's timeline,
/// the node is in service, and the observers agree that it is healthy. A delayed standby may instead be replaying the WAL that it has.
/// </summary>
internal static class ReadinessRule
{
    /// <summary>Lists the unmet requirements of the condition. Those that follow from another unmet one are omitted.</summary>
    public static NodeReadiness Judge(ReadinessSnapshot snapshot, string name, NodeCondition condition)
    {
        if (snapshot.View.Nodes.FirstOrDefault(n => n.Name == name) is not { } node)
        {
            return new NodeReadiness(name, ["it is not a node of the cluster"]);
        }

        string?[] missing = condition == NodeCondition.Ready
            ? [Role(snapshot, node) ?? snapshot.View.Manager.WhyNotReady(snapshot.View, node), Service(node), Health(snapshot, node)]
            : [Role(snapshot, node)];
        return new NodeReadiness(name, [.. missing.OfType<string>()]);
    }

    private static string? Role(ReadinessSnapshot snapshot, NodeObservation node)
    {
        var view = snapshot.View;
        var leaderName = view.Manager.Has(ManagerCapability.Elections) ? view.Leader?.Node : view.Primary?.Name;
        if (node is { Postgres: null })
        {
            return $"its agent does not respond ({node.Node.Evidence})";
        }

        if (!view.Store.HasQuorum)
        {
            return "its role is unknown because etcd does not respond";
        }

        if (node.Postgres.IsReplayingDelayed && leaderName is not null && leaderName != node.Name)
        {
            return null;
        }

        if (node is { Node.State: not NodeState.Running })
        {
            return $"PostgreSQL is {node.Node.State}{Evidence(node)}";
        }

        if (leaderName is null)
        {
            return "its role is unknown because there is no leader";
        }

        if (node is { Node.Role: not NodeRole.Primary } && leaderName == node.Name)
        {
            return "it is the leader, but does not run as the primary yet";
        }

        if (leaderName == node.Name)
        {
            return null;
        }

        if (node is { Node.Role: NodeRole.Primary })
        {
            return $"it runs as a primary, but {leaderName} is the leader";
        }

        return Streaming(view, leaderName, node);
    }

    private static string? Streaming(ClusterView view, string leaderName, NodeObservation node)
    {
        if (view.Nodes.FirstOrDefault(n => n.Name == leaderName) is not { IsRunningPrimary: true, Postgres: { } primary } leader)
        {
            return $"the leader, {leaderName}, does not run as the primary yet";
        }

        return primary.Standbys.FirstOrDefault(s => s.Name == node.Name) switch
        {
            // The primary does not list a cascading standby. Role has already found it streaming, so the right timeline is enough.
            null when node.MayCascade && node.Node.Timeline == leader.Node.Timeline => null,
            null => $"it does not stream from {leaderName}{Evidence(node)}",
            { State: not "streaming" } peer => $"it does not stream from {leaderName} yet: {peer.State}",
            _ when node.Node.Timeline != leader.Node.Timeline => string.Create(
                CultureInfo.InvariantCulture,
                $"it is on timeline {node.Node.Timeline}, but {leaderName} is on timeline {leader.Node.Timeline}"),
            _ => null,
        };
    }

    private static string? Service(NodeObservation node) => node.Node.Suspended is { } suspended ? $"it is {suspended}" : null;

    /// <summary>Why the observers do not confirm that the node is healthy; null if they do, or if another finding covers that.</summary>
    private static string? Health(ReadinessSnapshot snapshot, NodeObservation node)
    {
        // Role reports an agent that does not respond. A manager without agents has no observers.
        if (node.Postgres is null || !snapshot.View.Manager.Has(ManagerCapability.Agents))
        {
            return null;
        }

        // Role also reports an etcd without a quorum, from which no votes can be read.
        if (snapshot.Consensus is not { } consensus)
        {
            return snapshot.View.Store.HasQuorum ? "the votes of the health observers are unknown" : null;
        }

        if (consensus.Of(node.Name) is not { IsHealthy: false } verdict)
        {
            return null;
        }

        return string.Create(
            CultureInfo.InvariantCulture,
            $"{verdict.HealthyVotes} of {verdict.Votes.Count} observers report it healthy, but {verdict.Needed} are needed");
    }

    private static string Evidence(NodeObservation node) => node.Node.Evidence.Length > 0 ? $" ({node.Node.Evidence})" : "";
}

/// <summary>The inputs of one readiness check.</summary>
/// <param name="Consensus">The health observers' consensus; null when unknown.</param>
internal sealed record ReadinessSnapshot(ClusterView View, ConsensusView? Consensus);
