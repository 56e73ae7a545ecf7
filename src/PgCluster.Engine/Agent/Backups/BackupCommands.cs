using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>The requests about restores that an agent serves.</summary>
internal sealed class BackupCommands(NodeContext node, NodeRecovery recovery) : IBackupAgent
{
    public Task<BackupSurvey> SurveyAsync(CancellationToken cancellationToken) => RepositoryReader.SurveyAsync(node, cancellationToken);

    public Task StartRecoveryAsync(RecoveryOrder order, CancellationToken cancellationToken) =>
        recovery.StartAsync(order, cancellationToken);

    public Task<RecoveryState?> GetRecoveryAsync(CancellationToken cancellationToken) => Task.FromResult(recovery.State);

    public Task DiscardRecoveryAsync(string id, string? testError, CancellationToken cancellationToken) =>
        recovery.DiscardAsync(id, testError, cancellationToken);

    public Task<ReadOnlyMemory<byte>> ReadLostWritesAsync(string id, int offset, CancellationToken cancellationToken) =>
        Task.FromResult(recovery.ReadLostWrites(id, offset));

    public async Task<RestoreRecord> ReplaceClusterAsync(OperationToken operation, string id, CancellationToken cancellationToken)
    {
        RestoreRecord? record = null;
        await recovery.ConsumeAsync(id, async copy =>
        {
            record = await PrepareAsync(copy, operation.Id, cancellationToken);
            await CommitAsync(copy, record, operation, cancellationToken);
        }, cancellationToken);
        node.Wake();
        return record!;
    }

    public async Task<IReadOnlyList<string>> CompleteRestoreAsync(CancellationToken cancellationToken)
    {
        var state = await ClusterState.ReadAsync(node.Store, node.Config, cancellationToken);
        if (state.Restore is { } restore && restore.Node == node.Self.Name && restore.IsPending(state.LastLeader))
        {
            throw new PgClusterException(Reason.PlanStale, $"the restored server on {restore.Node} has not started yet");
        }

        var hold = await node.Store.GetAsync(StoreKeys.BackupHold, cancellationToken);
        List<string> removed = [];
        if (!recovery.IsIdle && recovery.State is { Order: { Purpose: not RecoveryPurposes.ScheduledTest } order })
        {
            await recovery.DiscardAsync(order.Id, null, cancellationToken);
            removed.Add($"the temporary server of a {order.Purpose}");
        }

        removed.AddRange(node.Backups.Restore.RemoveReplaced());
        recovery.ReportReplacedData();
        if (RestoreHold.FromJson(hold?.Value)?.Node == node.Self.Name)
        {
            await RestoreHold.ReleaseAsync(node.Store, hold!, cancellationToken);
        }

        return removed;
    }

    private async Task<RestoreRecord> PrepareAsync(IRestoredCopy copy, string id, CancellationToken cancellationToken)
    {
        var state = await ClusterState.ReadAsync(node.Store, node.Config, cancellationToken);
        var (timeline, system) = await copy.PrepareAsync(id, cancellationToken);
        return new(id, node.Self.Name, timeline, system, state.Cluster?.SystemIdentifier ?? system);
    }

    /// <summary>Writing <c>/cluster</c> also invalidates every election and lease acquisition that began earlier.</summary>
    private async Task CommitAsync(IRestoredCopy copy, RestoreRecord record, OperationToken operation, CancellationToken cancellationToken)
    {
        var state = await ClusterState.ReadAsync(node.Store, node.Config, cancellationToken);
        if ((state.Leader?.Node ?? record.Node) != record.Node || recovery.NextTimeline(state) > record.Timeline
            || state.Cluster is not { } cluster)
        {
            throw Stale("a failover happened during the restore");
        }

        var identity = cluster.IsForeign(record.SystemIdentifier)
            ? cluster with { SystemIdentifier = record.SystemIdentifier, Replaces = cluster.SystemIdentifier }
            : cluster;

        // From here on the outcome may be unknown, and a committed restore needs the files.
        copy.Keep();
        var commit = await node.Store.CommitAsync(
            [
                new StoreCondition.CreateRevisionIs(operation.LockKey, operation.LockRevision), state.Unchanged(StoreKeys.Leader),
                state.Unchanged(StoreKeys.Operation), state.Unchanged(StoreKeys.Cluster),
            ],
            [
                new StoreOperation.Put(StoreKeys.Restore, record.ToJson()),
                new StoreOperation.Put(StoreKeys.Cluster, (identity with { Incarnation = cluster.NextIncarnation }).ToJson()),
                new StoreOperation.Put(StoreKeys.BackupRequest, new BackupRequest(record.Id, BackupType.Full).ToJson()),
            ],
            CancellationToken.None);
        if (!commit.Succeeded)
        {
            await node.Backups.Restore.RemoveCopyAsync(CancellationToken.None);
            throw Stale("the cluster lock was lost, or the leader changed");
        }

        static PgClusterException Stale(string why) => new(Reason.PlanStale, $"the cluster was not replaced: {why}");
    }
}
