using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>What every operation looks at before it begins.</summary>
internal static class CommonChecks
{
    /// <summary>The store answers.</summary>
    public static PreflightCheck Quorum(ClusterView view)
    {
        var healthy = view.Store.Endpoints.Count(e => e.Healthy);
        var evidence = $"{healthy} of {view.Store.Endpoints.Count} etcd endpoints answer";
        return !view.Store.HasQuorum
            ? new(
                "StoreQuorum", CheckStatus.Failed, evidence + ", and a linearizable read fails", "bring etcd's majority back first",
                Reason.NoQuorum)
            : StoreFull(view.Store) is { } full
            ? full
            : healthy < view.Store.Endpoints.Count
                ? new("StoreQuorum", CheckStatus.Warning, evidence, "bring the missing etcd members back")
                : new("StoreQuorum", CheckStatus.Passed, evidence);
    }

    /// <summary>The store takes no more writes; null when it does.</summary>
    public static PreflightCheck? StoreFull(StoreHealth store) =>
        store.Endpoints.Where(e => e.IsFull).Select(e => e.Endpoint).ToArray() is [_, ..] full
            ? new("StoreSpace", CheckStatus.Failed,
                $"etcd is full and takes no more writes, says {string.Join(", ", full)}: nobody could take over",
                "make room: etcdctl compact, etcdctl defrag for each member, then etcdctl alarm disarm", Reason.StoreFull)
            : null;

    /// <summary>Nobody else works on the cluster.</summary>
    public static PreflightCheck LockFree(ClusterView view, string? heldLockKey = null) => view.Lock is { } held && held.Key != heldLockKey
        ? new("LockFree", CheckStatus.Failed, $"the cluster's lock is held by {Who(held.Holder.Name)} for {Who(held.Holder.Purpose)}",
            "wait for it to finish", Reason.LockHeld)
        : new("LockFree", CheckStatus.Passed, "nobody else holds the cluster's lock");

    public static PreflightCheck NodeKnown(ClusterView view, string node) => view.Nodes.Any(n => n.Name == node)
        ? new("NodeKnown", CheckStatus.Passed, $"{node} is a node of {view.Cluster}")
        : new("NodeKnown", CheckStatus.Failed, $"no node is named {node}; there are {string.Join(", ", view.Nodes.Select(n => n.Name))}",
            "name one of these", Reason.NodeNotFound);

    /// <summary>A plan for the cluster as it was seen, with its checks and without steps.</summary>
    public static OperationPlan Judged(this ClusterView view, string kind, IReadOnlyList<PreflightCheck> checks) => new()
    {
        Kind = kind, Cluster = view.Cluster, From = view.Primary?.Name, Revision = view.PublishedPrimary?.ModRevision ?? 0, Checks = checks,
    };

    private static string Who(string text) => text.Length > 0 ? text : "another tool";
}
