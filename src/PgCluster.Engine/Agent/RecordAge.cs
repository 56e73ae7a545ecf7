using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Detects that etcd has reverted to an older state, and tracks how long its record of the last leader cannot be trusted.
/// </summary>
internal sealed class RecordAge(IClusterStore store, TimeSpan leaderTtl, TimeProvider time)
{
    private int _generation = store.Generation;
    private long? _outdatedRevision;
    private long _readAt = time.GetTimestamp();
    private bool _hadGap;

    /// <summary>True from when etcd reverted until a leader has served clients and updated its record.</summary>
    public bool IsOutdated => _outdatedRevision is not null || store.Generation != _generation;

    /// <summary>
    /// True if this agent has not read etcd for a whole lease at some time since it last served as the leader. It may then have missed
    /// both a failover and a restore of etcd that erased it.
    /// </summary>
    public bool MayHaveMissedRevert => _hadGap || time.GetElapsedTime(_readAt) > leaderTtl;

    public void NoteServing() => _hadGap = false;

    /// <summary>Processes a round's etcd state. Returns true in the first round after etcd has reverted.</summary>
    public bool Follow(ClusterState state, int generation)
    {
        (_hadGap, _readAt) = (MayHaveMissedRevert, time.GetTimestamp());
        var record = state[StoreKeys.LastLeader];
        var wentBack = generation != _generation;

        // Acquiring or releasing the lease also rewrites the record, but with the outdated values, so that does not count.
        var isRenewed = record?.ModRevision > _outdatedRevision && record.ModRevision > state[StoreKeys.Leader]?.ModRevision;
        (_outdatedRevision, _generation) = (wentBack ? record?.ModRevision ?? 0 : isRenewed ? null : _outdatedRevision, generation);
        return wentBack;
    }
}
