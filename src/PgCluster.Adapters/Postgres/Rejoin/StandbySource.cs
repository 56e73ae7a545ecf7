using System.Globalization;
using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Replication;

namespace PgCluster.Adapters.Postgres;

/// <summary>Turns the local data directory into that of a standby, with pg_rewind or pg_basebackup.</summary>
internal sealed class StandbySource(
    ServerInstance server, PostmasterTracker tracker, ServerSql db, ServerSettings settings, UpstreamConfig upstreamConfig,
    RestoreCommandOverride restore, ServerLeftovers leftovers, PostmasterProcess process, BaseBackupObstacles obstacles,
    ServerStatusReader probe, RejoinInspection inspection, StandbyFromBackup? fromBackup) : IStandbySource
{
    private static readonly TimeSpan StreamingPoll = TimeSpan.FromMilliseconds(20);

    public Task<RejoinSituation> InspectAsync(UpstreamAddress upstream, CancellationToken cancellationToken) =>
        inspection.RunAsync(upstream, cancellationToken);

    public async Task<long> GetCopySizeAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var link = await upstreamConfig.LinkAsync(upstream, cancellationToken);
        return await upstreamConfig.ReachAsync(upstream, () => link.ReadSizeAsync(cancellationToken));
    }

    public async Task<RejoinResult> RewindAsync(
        UpstreamAddress upstream, bool keepCopy, CancellationToken cancellationToken, Action<CopyProgress>? progress = null)
    {
        var began = server.Time.GetTimestamp();
        using var gate = await server.EnterGateAsync(cancellationToken);
        await RefuseRunning_NeedsGateAsync("rewound", cancellationToken);
        var link = await upstreamConfig.LinkAsync(upstream, cancellationToken);

        // pg_rewind may need WAL from the archive.
        settings.Edit_NeedsGate(restore.Resume);
        server.RememberConfigFile();
        var rewind = new PgRewind(
            server.Options.DataDirectory, server.FindBinDirectory(), server.FindConfigFile(), server.Rewinding(), link, server.Tools(),
            server.Owner, server.Time);
        var changed = await upstreamConfig.ReachAsync(upstream, () => rewind.RunAsync(progress, cancellationToken));
        var inForce = await upstreamConfig.ConnectionInForceAsync(cancellationToken);
        settings.Edit_NeedsGate(conf => upstreamConfig.SetUpstream(conf, upstream, inForce));
        DurableFile.Delete(server.InData(UpstreamConfig.DetachedConnectionFile));
        DurableFile.Write(server.InData(ServerInstance.StandbySignal), "", ServerInstance.PrivateFile, server.Owner);
        var kept = rewind.Finish(keepCopy, server.Kept());
        PostgresLog.Rewound(server.Logger, server.Options.NodeName, upstream.Name, changed, kept ?? "", server.ElapsedMs(began));
        return new RejoinResult(changed, kept);
    }

    public async Task<RejoinResult> CloneAsync(
        UpstreamAddress upstream, bool keepOld, Func<CancellationToken, Task>? start, CancellationToken cancellationToken,
        Action<CopyProgress>? progress = null)
    {
        var began = server.Time.GetTimestamp();
        var (kept, needsArchive) = await ReplaceDataAsync(upstream, keepOld, progress, cancellationToken);
        if (!needsArchive)
        {
            await restore.SuspendForStartAsync(cancellationToken);
        }

        await (start ?? process.StartAsync)(cancellationToken);
        while (await probe.ReadAsync(cancellationToken) is { State: not NodeState.Running } status)
        {
            if (status.PostmasterPid == 0)
            {
                throw server.Unavailable(
                    $"exited after the base backup, before it began to stream from {upstream.Name}; see {server.Options.LogFile}");
            }

            await Task.Delay(StreamingPoll, server.Time, cancellationToken);
        }

        fromBackup?.NoteStreaming();
        BaseBackup.RemoveLeftovers(BackupLocation.Find(server.Options.DataDirectory));
        PostgresLog.Cloned(server.Logger, server.Options.NodeName, upstream.Name, kept ?? "", server.ElapsedMs(began));
        return new RejoinResult(true, kept);
    }

    public async Task CleanUpAfterRejoinAsync(CancellationToken cancellationToken)
    {
        using var gate = await server.EnterGateAsync(cancellationToken);
        if (tracker.Find() is null)
        {
            throw server.Unavailable("is not running, so the files left over from its reinitialization may still be needed");
        }

        await server.Tools().EndLeftoversAsync(cancellationToken);
        BaseBackup.RemoveLeftovers(BackupLocation.Find(server.Options.DataDirectory));
        server.New().RemoveLeftovers();
    }

    /// <summary>Takes the base backup and puts it in place. Returns where the old data directory or its WAL is kept.</summary>
    private async Task<(string? Kept, bool NeedsArchive)> ReplaceDataAsync(
        UpstreamAddress upstream, bool keepOld, Action<CopyProgress>? progress, CancellationToken cancellationToken)
    {
        using var gate = await server.EnterGateAsync(cancellationToken);
        try
        {
            await RefuseRunning_NeedsGateAsync("reinitialized", cancellationToken);
            server.Swap().TakeBack();
            server.RememberConfigFile();
            var link = await upstreamConfig.LinkAsync(upstream, cancellationToken);
            using var next = server.WithVersion(await upstreamConfig.ReachAsync(upstream, () => link.ReadMajorAsync(cancellationToken)));
            await next.VerifyProgramsAsync(cancellationToken);
            var backup = new BaseBackup(server.Options.DataDirectory, server.Rewinding(), link, next.Tools(), server.Owner, server.Time);

            // A node that has no configuration of its own gets the upstream's, which says where the upstream listens.
            var hasOwn = (!BackupLocation.OfData(server.Options.DataDirectory).IsEmpty && File.Exists(server.MainConfigFile))
                || await upstreamConfig.ReachAsync(upstream, () => obstacles.NeedsOwnConfigurationAsync(link, cancellationToken));
            var theirs = hasOwn
                ? default((string, string)?)
                : await upstreamConfig.ReachAsync(upstream, () => link.ReadOwnSettingsAsync(cancellationToken));
            var inForce = await upstreamConfig.ConnectionInForceAsync(cancellationToken);
            var clone = await upstreamConfig.ReachAsync(upstream, () => backup.CopyAsync(hasOwn, fromBackup, progress, cancellationToken));
            settings.Edit_NeedsGate(
                conf => upstreamConfig.SetUpstream(conf, upstream, inForce)
                    | (backup.IsFromRepository && restore.Resume(conf) | fromBackup!.SetRestoreCommand(conf))
                    | (theirs is var (listens, list)
                        && ListenAddresses.SetOwn(conf, server.Options, listens, upstream.Host) | SetOwnList(conf, list, upstream)),
                clone);
            DurableFile.Delete(Path.Combine(clone, UpstreamConfig.DetachedConnectionFile));
            DurableFile.Write(Path.Combine(clone, ServerInstance.StandbySignal), "", ServerInstance.PrivateFile, server.Owner);
            var wal = keepOld ? null : await KeepWalAsync(link, cancellationToken);
            await KillIntruderAsync(cancellationToken);
            return (backup.Swap(keepOld) ?? wal, backup.IsFromRepository);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw server.Unavailable("could not move the new base backup into place", e);
        }
    }

    /// <summary>A server that another program started on the old files during the base backup would write into the new ones.</summary>
    private async Task KillIntruderAsync(CancellationToken cancellationToken)
    {
        if (DataDirectoryProcesses.FindAll(server.Options.DataDirectory).Count > 0)
        {
            PostgresLog.StartedDuringBaseBackup(server.Logger, server.Options.NodeName);
            await DataDirectoryProcesses.KillAllAsync(server.Options.DataDirectory, server.Time, cancellationToken);
        }
    }

    /// <summary>Copies the WAL that a new base backup is about to replace, unless the upstream has all of it.</summary>
    private async Task<string?> KeepWalAsync(UpstreamLink link, CancellationToken cancellationToken)
    {
        if (PgRewind.DiscardedFiles(server.Rewinding()) is { } saved)
        {
            return server.Kept().Keep(saved, move: false);
        }

        if (!ControlFile.IsIn(server.Options.DataDirectory))
        {
            return null;
        }

        var upstream = await upstreamConfig.ReachAsync(link.Upstream, () => link.ReadAsync(cancellationToken));
        try
        {
            var control = await ControlData.ReadAsync(
                server.Options.DataDirectory, server.FindBinDirectory(), server.Owner, server.Time, cancellationToken);
            return server.Kept().Keep(LocalWal.Read(server.Options.DataDirectory, control).FilesMissingFrom(upstream), move: false);
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException or FormatException)
        {
            // A damaged data directory is one of the reasons for a base backup.
            PostgresLog.WalNotKept(server.Logger, server.Options.NodeName, e.Message);
            return null;
        }
    }

    /// <summary>
    /// With the upstream's list, this node would wait for one standby fewer after its promotion. An external manager sets its own.
    /// </summary>
    private bool SetOwnList(PostgresAutoConf conf, string list, UpstreamAddress upstream) => !server.Options.UpstreamElsewhere
        && SynchronousList.Parse(list).ForCopy(server.Options.NodeName, upstream.Name) is { } own
        && conf.Set("synchronous_standby_names", own.Text);

    private async Task RefuseRunning_NeedsGateAsync(string what, CancellationToken cancellationToken)
    {
        if (tracker.Find() is { } postmaster)
        {
            throw server.Unavailable(string.Create(
                CultureInfo.InvariantCulture, $"is running (postmaster {postmaster.Pid}) and cannot be {what}; stop it first"));
        }

        await leftovers.ClearAsync(cancellationToken);
        tracker.Forget();
        db.Forget();
    }
}
