using PgCluster.Engine.State;
using PgCluster.Engine.Store;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Nodes;

/// <summary>Notices that the store has gone back in time, and knows until when its record of the last leader cannot be trusted.</summary>
internal sealed class RecordAge(IClusterStore store)
{
    private int _generation = store.Generation;
    private long? _outdatedRevision;

    /// <summary>True from when the store has gone back until a leader has written its record again.</summary>
    public bool IsOutdated => _outdatedRevision is not null || store.Generation != _generation;

    /// <summary>Takes what a round has read. True in the first round after the store has gone back.</summary>
    public bool Follow(ClusterState state, int generation)
    {
        var revision = state[StoreKeys.LastLeader]?.ModRevision ?? 0;
        var wentBack = generation != _generation;
        (_outdatedRevision, _generation) = (wentBack || revision == _outdatedRevision ? revision : null, generation);
        return wentBack;
    }
}
