using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>
/// Serves the requests that the client of a major upgrade sends to this agent. <see cref="UpgradeRecord"/> explains the terms "hold" and
/// "rollback node".
/// </summary>
internal sealed class UpgradeCommands(
    IAgentBasics node, IStoreView etcd, ILocalServer local, IServerControl control, ILeaseStatus lease, IClusterPeers peers,
    NodeStepDown stepDown) : IUpgradeAgent
{
    private IServerUpgrade Server => local.Server.Upgrade;

    private IVersionTrials Trials => local.Server.VersionTrials;

    private string Name => node.Self.Name;

    public Task<UpgradeSurvey> SurveyAsync(CancellationToken cancellationToken) => Trials.SurveyAsync(cancellationToken);

    public async Task<VersionTrial> TryAsync(int version, UpgradeSurvey? survey, CancellationToken cancellationToken)
    {
        var state = await etcd.ReadStateAsync([StoreKeys.Settings, StoreKeys.UserMaps], cancellationToken);

        // A rollback is planned with this call. It is possible only if the rollback node's data is still as the upgrade left it.
        if (state.Upgrade is { Cutover.OldLeader.Lsn: { } checkpoint } upgrade && upgrade.KeepsOldVersionOn(Name))
        {
            await VerifyStoppedAtAsync(upgrade, checkpoint, cancellationToken);
        }

        // Test the settings that etcd has, because the agent does not update the configuration files of a stopped rollback node.
        var settings = SettingsRecord.Read(state[StoreKeys.Settings], state[StoreKeys.UserMaps]) is { } record
            ? ManagedFilesRule.For(record.For(Name, state.Lock), node.Config, Name)
            : null;
        var trial = await Trials.TryAsync(version, survey, settings, cancellationToken);
        return settings is null ? trial
            : trial with { Checks = [.. trial.Checks.Select(c => c with { Evidence = SettingSecrets.Redact(c.Evidence, settings) })] };
    }

    public Task<RehearsalResult> RehearseAsync(RehearsalOrder order, CancellationToken cancellationToken) =>
        Trials.RehearseAsync(order, cancellationToken);

    public Task KeepRehearsalAsync(string id, TimeSpan length, CancellationToken cancellationToken) =>
        Trials.KeepRehearsalAsync(id, length);

    public async Task PrepareAsync(OperationToken operation, int to, CancellationToken cancellationToken)
    {
        await RemoveEarlierFilesAsync(await ReadLockedAsync(operation, cancellationToken), cancellationToken);
        await Server.PrepareAsync(operation.Id, to, cancellationToken);
    }

    public async Task<Lsn> StopAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        var checkpoint = Lsn.Zero;
        await RunJobAsync(operation, async (_, token) => checkpoint = await ShutDownAsync(token), cancellationToken);
        return checkpoint;
    }

    public async Task StopForRollbackAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        const string Why = "the major upgrade is being rolled back";
        using var gate = await control.EnterAsync(cancellationToken);
        await ReadHeldAsync(operation, cancellationToken);
        await control.Jobs.CancelAsync(Why);
        control.Intend(i => i.Stop());
        await stepDown.ShutDownAsync(Why);
    }

    public async Task<UpgradedData> ConvertAsync(OperationToken operation, Lsn checkpoint, CancellationToken cancellationToken)
    {
        UpgradedData? data = null;
        await RunJobAsync(operation, async (state, token) =>
        {
            await VerifyStoppedAtAsync(state.Upgrade!, checkpoint, token);
            VerifyFiles(operation.Id, UpgradeStages.Prepared);
            data = await Server.ConvertAsync(token);
        }, cancellationToken);
        return data!;
    }

    public Task LinkAsync(OperationToken operation, Lsn checkpoint, CancellationToken cancellationToken) =>
        RunJobAsync(operation, async (state, token) =>
        {
            // Only a standby has to build its new directory, from the primary's package: the new catalogs and the names of the relation
            // files. On the primary, pg_upgrade has already created the directory.
            if (state.Upgrade is { } upgrade && upgrade.Node != Name)
            {
                var primary = peers.Upgrades(upgrade.Node);
                await VerifyStoppedAtAsync(upgrade, checkpoint, token);
                await RemoveEarlierFilesAsync(state, token);
                await Server.LinkAsync(upgrade, offset => primary.ReadPackageAsync(upgrade.Id, offset, token), token);

                // The primary archived all its WAL before pg_upgrade ran, so the archive is complete up to the shutdown checkpoint. If this
                // node kept an older archive position, a rollback would report a gap in the archive.
                local.Server.Archive.RecordArchivePosition(checkpoint);
            }

            VerifyFiles(operation.Id, UpgradeStages.Linking);
            await Server.FlushAsync(token);
        }, cancellationToken);

    public Task<ReadOnlyMemory<byte>> ReadPackageAsync(string id, long offset, CancellationToken cancellationToken)
    {
        VerifyFiles(id, UpgradeStages.Linking, UpgradeStages.Linked);
        return Task.FromResult(Server.ReadPackage(offset));
    }

    public Task AnalyzeAsync(CancellationToken cancellationToken) => Server.AnalyzeAsync(isCoarse: true, cancellationToken);

    private async Task<Lsn> ShutDownAsync(CancellationToken cancellationToken)
    {
        var isLeader = lease.IsHeld;
        if (isLeader)
        {
            await Server.DrainSlotsAsync(cancellationToken);
        }

        control.Intend(i => i.Stop());
        try
        {
            // After the cutover, the archive accepts no WAL of the old version.
            var mode = isLeader ? ShutdownMode.UntilArchived : ShutdownMode.Fast;
            var shutdown = await local.Server.Process.StopAsync(mode, cancellationToken);
            return shutdown.Clean ? shutdown.CheckpointLsn : throw Stale("did not shut down cleanly");
        }
        catch (OperationCanceledException)
        {
            // A server that hangs in its shutdown could not be started again.
            await control.ShutDownAsync(new LeaderTiming(node.Config.Leader.Ttl).CleanStopTimeout);
            throw;
        }
        finally
        {
            if (isLeader)
            {
                await stepDown.KillAndReleaseAsync("a major upgrade is in progress", CancellationToken.None);
            }
        }
    }

    private async Task RunJobAsync(
        OperationToken operation, Func<ClusterState, CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        RunningJob job;
        using (await control.Jobs.EnterIdleAsync(cancellationToken))
        {
            var state = await ReadHeldAsync(operation, cancellationToken);
            job = state.Upgrade!.Id == operation.Id
                ? control.Jobs.Start(JobKinds.Upgrade, null, (_, token) => work(state, token), cancellationToken)
                : throw Stale("is part of another upgrade");
        }

        await job.CompleteAsync();
    }

    /// <summary>Reads etcd, and throws unless the operation holds the cluster lock.</summary>
    private async Task<ClusterState> ReadLockedAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        var state = await etcd.ReadStateAsync(cancellationToken);
        if (state.Lock?.Key != operation.LockKey || state.Lock.CreateRevision != operation.LockRevision)
        {
            throw new PgClusterException(Reason.LockLost, $"operation {operation.Id} does not hold the cluster lock");
        }

        return state;
    }

    /// <summary>Like <see cref="ReadLockedAsync"/>, but the operation's <see cref="UpgradeRecord.Hold"/> must also be in effect.</summary>
    private async Task<ClusterState> ReadHeldAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        var state = await ReadLockedAsync(operation, cancellationToken);
        if (state.Upgrade?.Hold != operation.LockRevision)
        {
            throw new PgClusterException(Reason.PlanStale, $"operation {operation.Id} was abandoned");
        }

        return state;
    }

    private async Task VerifyStoppedAtAsync(UpgradeRecord upgrade, Lsn checkpoint, CancellationToken cancellationToken)
    {
        var server = await local.Server.ProbeAsync(cancellationToken);
        if (server.State != NodeState.Stopped || server.SystemIdentifier != upgrade.OldIdentifier || server.Lsn != checkpoint)
        {
            throw Stale($"is not stopped at the old primary's shutdown checkpoint {checkpoint}: {server.Evidence}");
        }
    }

    private void VerifyFiles(string id, params string[] stages)
    {
        if (Server.Files is not { } files || files.Id != id || !stages.Contains(files.Stage))
        {
            throw Stale("no longer has the directory of the new version");
        }
    }

    private Task RemoveEarlierFilesAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (Server.Files is not { } files)
        {
            return Task.CompletedTask;
        }

        if (UpgradeRule.MayRemove(files, state.Upgrade, isLocked: false))
        {
            return Server.RemoveAsync(files, cancellationToken);
        }

        throw Stale("still has the files of an earlier upgrade");
    }

    private PgClusterException Stale(string what) => new(Reason.PlanStale, $"PostgreSQL on {Name} {what}") { Target = Name };
}
