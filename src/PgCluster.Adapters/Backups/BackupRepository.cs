using PgCluster.Adapters.Archive;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Adapters.Backups;

/// <summary>Takes, lists and expires the backups in a pgBackRest repository.</summary>
internal sealed class BackupRepository(ServerInstance server, ServerSql db, PgBackRest engine, ArchiveSettings settings) : IBackupRepository
{
    // The highest retention that pgBackRest accepts.
    private const int KeepAll = 9999999;

    private static readonly TimeSpan CheckpointTimeout = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan ArchiveTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    // The numbers of the stanza's repositories, and the cluster that owns the stanza, from the latest read of the catalog. The leader reads
    // the catalog before each backup.
    private volatile IReadOnlyList<int>? _repositories;
    private volatile StanzaOwner? _owner;

    public Task<string?> ConfigureServerAsync(bool hasOtherOwner, CancellationToken cancellationToken) =>
        settings.ApplyAsync(hasOtherOwner, cancellationToken);

    public async Task AnnotateAsync(string label, StanzaOwner owner, ClusterManifest? manifest, CancellationToken cancellationToken)
    {
        string[] notes = manifest is null ? [] : [CatalogReader.Note(CatalogReader.ManifestAnnotation, manifest.ToJson())];
        await engine.AnnotateAsync(_repositories![0], label, [NoteOf(owner), .. notes], cancellationToken);
        _owner = owner;
    }

    public async Task<BackupCatalog> ReadAsync(CatalogDepth depth, CancellationToken cancellationToken)
    {
        var catalog = await CatalogReader.ReadAsync(engine, depth, cancellationToken);
        _repositories = catalog.Repositories;
        _owner = catalog.Owner;
        if (!engine.Config.IsDirectory)
        {
            return catalog;
        }

        var archive = Path.Combine(engine.Config.Repository, "archive", engine.Config.Stanza);
        var isUnwritable = Directory.Exists(archive) && !PathAccess.CanWrite(archive, server.Owner);
        return catalog with
        {
            FreeBytes = new DriveInfo(engine.Config.Repository).AvailableFreeSpace,
            UnwritableDirectory = isUnwritable ? archive : null,
        };
    }

    public async Task<string?> FindNewTablespaceAsync(string label, CancellationToken cancellationToken)
    {
        var own = BackupLocation.Find(server.Options).FindAll(place => place.IsTablespace);
        var saved = own.Count == 0 ? [] : await CatalogReader.ReadTablespacesAsync(engine, label, cancellationToken);
        return own.Find(place => saved.All(other => other.Link != place.Link))?.Location;
    }

    public TimelineHistory ReadLocalHistory(int timeline) => LocalWal.ReadHistory(server.InData("pg_wal"), timeline);

    public async Task CreateStanzaAsync(bool isUpgrade, CancellationToken cancellationToken)
    {
        var began = server.Time.GetTimestamp();
        while (true)
        {
            try
            {
                await engine.QueryAsync([isUpgrade ? "stanza-upgrade" : "stanza-create"], cancellationToken);
                WakeArchiver();
                return;
            }
            catch (PgClusterException) when (isUpgrade && server.Time.GetElapsedTime(began) < ArchiveTimeout)
            {
                // The archiver fails until the stanza is upgraded, and holds pgBackRest's lock during each attempt.
            }

            await Task.Delay(PollInterval * 10, server.Time, cancellationToken);
        }
    }

    public async Task BackUpAsync(
        BackupType type, string? requestId, bool isExtra, Action<int> progress, CancellationToken cancellationToken)
    {
        // After a promotion, pgBackRest refuses a backup until pg_control has the new timeline.
        await db.RunAsync("CHECKPOINT", cancellationToken, CheckpointTimeout);
        var timeline = (await server.ReadControlAsync(cancellationToken)).Timeline;
        if (timeline > 1 && !IsQueued(TimelineHistory.FileName(timeline)))
        {
            // PostgreSQL does not archive the history of a timeline that began before archiving was enabled.
            await PushAsync(TimelineHistory.FileName(timeline), cancellationToken);
        }

        // The archiver sleeps for a minute after a failure, which is as long as the backup waits for it.
        WakeArchiver();
        foreach (var key in _repositories ?? (await ReadAsync(CatalogDepth.Backups, cancellationToken)).Repositories)
        {
            string[] arguments =
            [
                "--type=" + NameOf(type), "--start-fast", .. AnnotationOptions(requestId, isExtra),
                .. await BlockOptionsAsync(key, cancellationToken), $"--repo={key}", "--no-expire-auto", ArchiveWait.Option, "backup",
            ];
            await CopyAsync(arguments, progress, cancellationToken);
        }
    }

    public async Task ExpireAsync(BackupCatalog catalog, int fullBackups, CancellationToken cancellationToken)
    {
        if (!engine.HasGeneratedConfig && await IsExpiryDisabledAsync(cancellationToken))
        {
            return;
        }

        // The agent passes its number of full backups only for a configuration that it has generated, and only if backup.options does not
        // set that retention.
        string[] retention = [.. catalog.Repositories.Select(key => $"repo{key}-retention-full")
            .Where(name => engine.HasGeneratedConfig && engine.Config.Option(name) is null).Select(name => $"--{name}={fullBackups}")];

        // pgBackRest refuses an expiry that leaves a backup with damaged pages as the oldest. That protection is unnecessary under the
        // agent's own retention, which already keeps the last intact backup.
        if (!engine.Config.HasOwnRetention)
        {
            retention = [.. retention, .. await TolerateDamageAsync(catalog, cancellationToken)];
        }

        // While MustKeepWal is true, only backups may expire. If that removes the backups that need the WAL, the second call expires the
        // WAL too.
        if (MustKeepWal(catalog))
        {
            await engine.ExpireAsync(
                [.. retention, .. catalog.Repositories.Select(key => $"--repo{key}-retention-archive={KeepAll}")], cancellationToken);
            catalog = await CatalogReader.ReadAsync(engine, CatalogDepth.Backups, cancellationToken);
        }

        if (!MustKeepWal(catalog))
        {
            await engine.ExpireAsync(retention, cancellationToken);
        }
    }

    public async Task RemoveAsync(BackupCatalog catalog, ClusterBackup backup, CancellationToken cancellationToken)
    {
        // pgBackRest also applies the retention when it removes one backup. The retention passed here keeps every other backup, and the
        // WAL from the oldest of them on.
        var key = catalog.Repositories[0];
        var left = catalog.FullBackupsOfAllSystems - (backup.Type == BackupType.Full ? 1 : 0);
        await engine.ExpireAsync(["--set=" + backup.Label, .. Retention(MustKeepWal(catalog) ? KeepAll : left)], cancellationToken);
        if (MustKeepWal(catalog) && !MustKeepWal(await CatalogReader.ReadAsync(engine, CatalogDepth.Backups, cancellationToken)))
        {
            await engine.ExpireAsync([.. Retention(left), .. await TolerateDamageAsync(catalog, cancellationToken)], cancellationToken);
        }

        IEnumerable<string> Retention(int wal) =>
            new[] { "full-type=count", $"full={KeepAll}", $"diff={KeepAll}", "archive-type=full", $"archive={wal}" }
                .Select(one => $"--repo{key}-retention-{one}").Prepend($"--repo={key}");
    }

    public async Task ArchiveCurrentWalAsync(CancellationToken cancellationToken)
    {
        // The commit must not wait for a standby. A transaction that writes no WAL would not flush its commit record.
        await db.RunAsync(
            "SELECT set_config('synchronous_commit', 'local', true), pg_logical_emit_message(true, 'pgcluster', '')", cancellationToken,
            ArchiveTimeout);
        var segment = await db.RunAsync("SELECT pg_walfile_name(pg_switch_wal())", cancellationToken, ArchiveTimeout);
        WakeArchiver();
        var began = server.Time.GetTimestamp();
        while (File.Exists(server.InData($"pg_wal/{segment}")) && !File.Exists(server.InData($"pg_wal/archive_status/{segment}.done")))
        {
            if (server.Time.GetElapsedTime(began) >= ArchiveTimeout)
            {
                throw new PgClusterException(
                    Reason.BackupFailed, $"{server.Options.NodeName} did not archive WAL segment {segment} in time");
            }

            await Task.Delay(PollInterval, server.Time, cancellationToken);
        }
    }

    /// <summary>
    /// True if pgBackRest's expiry of WAL would remove WAL that a backup needs. A system is a database system identifier, which changes in
    /// a major upgrade. When the cluster returns to a former system, pgBackRest starts another archive directory, and it expires each
    /// directory by that directory's own backups. It would remove the WAL between the return and the next backup, although the system's
    /// earlier backups need it.
    /// </summary>
    private static bool MustKeepWal(BackupCatalog catalog) => catalog.Systems.Any(system => system.HasSplitWal);

    private static string NameOf(BackupType type) => type switch
    {
        BackupType.Full => "full",
        BackupType.Differential => "diff",
        _ => "incr",
    };

    private List<string> AnnotationOptions(string? requestId, bool isExtra)
    {
        List<string> options = [];
        if (requestId is not null)
        {
            options.Add($"--annotation={CatalogReader.RequestAnnotation}={requestId}");
        }

        if (_owner is { } owner)
        {
            options.Add($"--annotation={NoteOf(owner)}");
        }

        if (isExtra)
        {
            options.Add($"--annotation={CatalogReader.ExtraAnnotation}=y");
        }

        return options;
    }

    private static string NoteOf(StanzaOwner owner) => CatalogReader.Note(CatalogReader.OwnerAnnotation, owner.ToJson());

    private async Task<string[]> TolerateDamageAsync(BackupCatalog catalog, CancellationToken cancellationToken) =>
        catalog.Systems.Any(system => system.Backups.Any(backup => backup.HasDamagedPages))
            ? await new PageChecksumOption(engine).DisableAsync(cancellationToken)
            : [];

    private async Task CopyAsync(string[] arguments, Action<int> progress, CancellationToken cancellationToken)
    {
        using var running = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var wait = new ArchiveWait(server);
        var copying = engine.CopyAsync(server.Options.DataDirectory, arguments, progress, running.Token, wait.Observe);
        var firstToEnd = await Task.WhenAny(copying, wait.UntilStalledAsync(running.Token));
        var isStalled = firstToEnd != copying && !running.IsCancellationRequested;
        await running.CancelAsync();
        await copying.ConfigureAwait(isStalled ? ConfigureAwaitOptions.SuppressThrowing : ConfigureAwaitOptions.None);
        if (isStalled)
        {
            await ReproduceArchiverErrorAsync(cancellationToken);
            throw new PgClusterException(
                Reason.BackupFailed, $"its WAL does not reach the repository; read the server log of {server.Options.NodeName}");
        }
    }

    /// <summary>
    /// Throws the error at which the archiver is stuck, by pushing the same file. Otherwise only the server log would have it.
    /// </summary>
    private async Task ReproduceArchiverErrorAsync(CancellationToken cancellationToken)
    {
        if (await db.AskIfRunningAsync("SELECT last_failed_wal FROM pg_stat_archiver", cancellationToken) is { } file && IsQueued(file))
        {
            await PushAsync(file, cancellationToken);
        }
    }

    /// <summary>Enables block incremental backups, unless the operator has decided, or this version has a defect in them.</summary>
    private async Task<string[]> BlockOptionsAsync(int key, CancellationToken cancellationToken)
    {
        var isOperatorsChoice = !engine.HasGeneratedConfig
            || engine.Config.Option($"repo{key}-block") is not null || engine.Config.Option($"repo{key}-bundle") is not null;
        if (isOperatorsChoice || KnownDefect.BlockBackups.Affects(await engine.ReadVersionAsync(cancellationToken)))
        {
            return [];
        }

        return [$"--repo{key}-bundle", $"--repo{key}-block"];
    }

    /// <summary>
    /// True if the administrator's configuration turns expire-auto off. Only the help command shows the value that results from all
    /// sections and included files.
    /// </summary>
    private async Task<bool> IsExpiryDisabledAsync(CancellationToken cancellationToken) =>
        (await engine.QueryAsync(["help", "backup", "expire-auto"], cancellationToken)).Split('\n', StringSplitOptions.TrimEntries)
            .Any(line => line.Split(": ") is ["current", not ("y" or "true")]);

    private bool IsQueued(string file) => ArchiveQueue.Waiting(server.Options.DataDirectory).Contains(file);

    /// <summary>
    /// Archives a file of pg_wal directly. Do not call it for a file that a working archiver may push, because both would write the same
    /// temporary file in the repository.
    /// </summary>
    private Task PushAsync(string file, CancellationToken cancellationToken) =>
        engine.PushAsync(server.InData($"pg_wal/{file}"), cancellationToken);

    private void WakeArchiver()
    {
        if (DataDirectoryProcesses.FindPostmaster(server.Options.DataDirectory) is not { } postmaster)
        {
            return;
        }

        foreach (var archiver in ProcessTree.ChildrenTitled(postmaster.Pid, "archiver"))
        {
            archiver.Signal(UnixSignal.User1);
        }
    }
}
