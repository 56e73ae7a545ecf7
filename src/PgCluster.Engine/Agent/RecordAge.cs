using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Notices that the store has gone back in time, and knows until when its record of the last leader cannot be trusted.</summary>
internal sealed class RecordAge(IClusterStore store)
{
    private int _generation = store.Generation;
    private long? _outdatedRevision;

    /// <summary>True from when the store has gone back until a leader has served clients and written its record again.</summary>
    public bool IsOutdated => _outdatedRevision is not null || store.Generation != _generation;

    /// <summary>Takes what a round has read. True in the first round after the store has gone back.</summary>
    public bool Follow(ClusterState state, int generation)
    {
        var record = state[StoreKeys.LastLeader];
        var wentBack = generation != _generation;

        // Taking or releasing the lease rewrites the record too, but with what the outdated one said.
        var isRenewed = record?.ModRevision > _outdatedRevision && record.ModRevision > state[StoreKeys.Leader]?.ModRevision;
        (_outdatedRevision, _generation) = (wentBack ? record?.ModRevision ?? 0 : isRenewed ? null : _outdatedRevision, generation);
        return wentBack;
    }
}
