namespace PgCluster.Engine.Cluster;

/// <summary>Reads single records. <see cref="ClusterState"/> reads keys that must be consistent with each other.</summary>
internal static class StoreReads
{
    /// <summary>The current leader.</summary>
    public static async Task<LeaderRecord?> GetLeaderAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        EngineJson.ReadOrRefuse(await store.GetAsync(StoreKeys.Leader, cancellationToken), EngineJson.Default.LeaderRecord);

    /// <summary>The most recent leader.</summary>
    public static async Task<LastLeader?> GetLastLeaderAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        EngineJson.ReadOrRefuse(await store.GetAsync(StoreKeys.LastLeader, cancellationToken), EngineJson.Default.LastLeader);

    /// <summary>The decision of the current or last operation.</summary>
    public static async Task<OperationDecision?> GetOperationAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        EngineJson.ReadOrRefuse(await store.GetAsync(StoreKeys.Operation, cancellationToken), EngineJson.Default.OperationDecision);

    /// <summary>The synchronous policies in force.</summary>
    public static async Task<SynchronousPolicyRecord?> GetSynchronousAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        EngineJson.ReadOrRefuse(await store.GetAsync(StoreKeys.Synchronous, cancellationToken), EngineJson.Default.SynchronousPolicyRecord);

    /// <summary>Another database that clients move to, or have moved to.</summary>
    public static async Task<Redirect?> GetRedirectAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        Redirect.FromJson((await store.GetAsync(StoreKeys.Redirect, cancellationToken))?.Value);

    /// <summary>Which role each node has.</summary>
    public static async Task<RoleRecord?> GetRolesAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        RoleRecord.FromJson((await store.GetAsync(StoreKeys.Roles, cancellationToken))?.Value);

    /// <summary>The latest report of every agent that runs.</summary>
    public static async Task<IReadOnlyList<NodeReport>> GetReportsAsync(this IClusterStore store, CancellationToken cancellationToken) =>
        [
            .. (await store.ListAsync(StoreKeys.Nodes, cancellationToken)).Entries.Select(e => NodeReport.FromJson(e.Value))
                .OfType<NodeReport>()
        ];
}
