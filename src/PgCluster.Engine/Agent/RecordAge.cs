using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Detects that etcd has reverted to an older state, and tracks how long its record of the last leader cannot be trusted.
/// </summary>
internal sealed class RecordAge(IClusterStore store)
{
    private int _generation = store.Generation;
    private long? _outdatedRevision;

    /// <summary>True from when etcd reverted until a leader has served clients and updated its record.</summary>
    public bool IsOutdated => _outdatedRevision is not null || store.Generation != _generation;

    /// <summary>Processes a round's etcd state. Returns true in the first round after etcd has reverted.</summary>
    public bool Follow(ClusterState state, int generation)
    {
        var record = state[StoreKeys.LastLeader];
        var wentBack = generation != _generation;

        // Acquiring or releasing the lease also rewrites the record, but with the outdated values, so that does not count.
        var isRenewed = record?.ModRevision > _outdatedRevision && record.ModRevision > state[StoreKeys.Leader]?.ModRevision;
        (_outdatedRevision, _generation) = (wentBack ? record?.ModRevision ?? 0 : isRenewed ? null : _outdatedRevision, generation);
        return wentBack;
    }
}
