namespace PgCluster.Engine.Operations;

/// <summary>The checks that most operations run before they start.</summary>
internal static class CommonChecks
{
    /// <summary>The name of the check that refuses an operation whose new primary would have to wait for the other site.</summary>
    public const string SilentSite = "SilentSite";

    /// <summary>Checks that etcd has a quorum and accepts writes.</summary>
    public static PreflightCheck Quorum(ClusterView view)
    {
        var healthy = view.Store.Endpoints.Count(e => e.Healthy);
        var evidence = $"{healthy} of {view.Store.Endpoints.Count} etcd endpoints respond";
        if (!view.Store.HasQuorum)
        {
            return NoQuorum(view.Store);
        }

        if (StoreFull(view.Store) is { } full)
        {
            return full;
        }

        if (healthy < view.Store.Endpoints.Count)
        {
            return new("StoreQuorum", CheckStatus.Warning, evidence, "start the missing etcd members");
        }

        return new("StoreQuorum", CheckStatus.Passed, evidence);
    }

    /// <summary>The failed check for an etcd that has not answered a linearizable read.</summary>
    public static PreflightCheck NoQuorum(StoreHealth store)
    {
        var healthy = $"{store.Endpoints.Count(endpoint => endpoint.Healthy)} of {store.Endpoints.Count} endpoints are healthy";
        return store.IsSlow
            ? new("StoreQuorum", CheckStatus.Failed, $"etcd did not respond in time, so its quorum is unknown; {healthy}",
                "try again; check the network and the load of this machine and of etcd, or raise etcd.timeout", Reason.StoreUnavailable)
            : new("StoreQuorum", CheckStatus.Failed, $"etcd has no quorum; {healthy}",
                "start a majority of etcd's members; if their hosts are lost for good, run Repair-PgCluster -LostNode", Reason.NoQuorum);
    }

    /// <summary>A failed check when etcd has reached its space quota; otherwise null.</summary>
    public static PreflightCheck? StoreFull(StoreHealth store) =>
        store.Endpoints.Where(e => e.IsFull).Select(e => e.Endpoint).ToArray() is [_, ..] full
            ? new("StoreSpace", CheckStatus.Failed,
                $"etcd is full and refuses writes ({string.Join(", ", full)}), so no failover is possible",
                "run etcdctl compact, then etcdctl defrag for each member, then etcdctl alarm disarm", Reason.StoreFull)
            : null;

    /// <summary>Checks that no other operation holds the cluster lock.</summary>
    public static PreflightCheck LockFree(ClusterView view, string? heldLockKey = null) => view.Lock is { } held && held.Key != heldLockKey
        ? LockHeld(held.Holder)
        : new("LockFree", CheckStatus.Passed, "no other operation holds the cluster lock");

    public static PreflightCheck LockHeld(LockHolder holder) => new(
        "LockFree", CheckStatus.Failed, $"the cluster lock is held by {OrAnotherTool(holder.Name)} for {OrAnotherTool(holder.Purpose)}",
        "wait for that operation to finish", Reason.LockHeld);

    public static PreflightCheck NodeKnown(ClusterView view, string node) => view.Nodes.Any(n => n.Name == node)
        ? new("NodeKnown", CheckStatus.Passed, $"{node} is a node of {view.Cluster}")
        : new(
            "NodeKnown", CheckStatus.Failed, $"no node is named {node}; the nodes are {string.Join(", ", view.Nodes.Select(n => n.Name))}",
            "specify one of these nodes", Reason.NodeNotFound);

    /// <summary>Creates a plan for this view that has no steps yet. It adds the obstacles of every feature to the checks.</summary>
    /// <param name="nodes">The nodes that the operator has named.</param>
    public static OperationPlan Judged(
        this ClusterView view, string kind, IReadOnlyList<PreflightCheck> checks, params IReadOnlyList<string> nodes) => new()
    {
        Kind = kind, Cluster = view.Cluster, From = view.Primary?.Name, Revision = view.PublishedPrimary?.ModRevision ?? 0,
        Checks = [.. view.Obstacles(kind, nodes), .. checks],
    };

    /// <inheritdoc cref="Feature.FindObstacles"/>
    public static PreflightCheck[] Obstacles(this ClusterView view, string kind, params IReadOnlyList<string> nodes) =>
        [.. FeatureList.All.SelectMany(feature => feature.FindObstacles(view, kind, nodes))];

    private static string OrAnotherTool(string text) => text.Length > 0 ? text : "another tool";
}
