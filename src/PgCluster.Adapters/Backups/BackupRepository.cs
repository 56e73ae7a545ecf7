using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.Backups;

/// <summary>A pgBackRest repository.</summary>
internal sealed class BackupRepository(ServerInstance server, ServerSql db, PgBackRest engine, ArchiveSettings settings) : IBackupRepository
{
    private static readonly TimeSpan CheckpointTimeout = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan ArchiveTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    public Task<string?> ConfigureServerAsync(CancellationToken cancellationToken) => settings.ApplyAsync(cancellationToken);

    public Task<BackupCatalog> ReadAsync(CancellationToken cancellationToken) => CatalogReader.ReadAsync(engine, cancellationToken);

    public TimelineHistory ReadLocalHistory(int timeline) => LocalWal.ReadHistory(server.InData("pg_wal"), timeline);

    public Task CreateStanzaAsync(bool isUpgrade, CancellationToken cancellationToken) =>
        engine.QueryAsync([isUpgrade ? "stanza-upgrade" : "stanza-create"], cancellationToken);

    public async Task BackUpAsync(
        BackupType type, string? requestId, bool isExtra, Action<int> progress, CancellationToken cancellationToken)
    {
        // After a promotion, pgBackRest refuses a backup until pg_control has the new timeline.
        await db.RunAsync("CHECKPOINT", cancellationToken, CheckpointTimeout);
        var timeline = (await server.ReadControlAsync(cancellationToken)).Timeline;
        if (timeline > 1)
        {
            // PostgreSQL does not archive the history of a timeline that began before archiving was enabled.
            await PushAsync(TimelineHistory.FileName(timeline), cancellationToken);
        }

        // The archiver sleeps for a minute after a failure, which is as long as pgBackRest waits for it.
        WakeArchiver();
        try
        {
            await engine.CopyAsync(
                server.Options.DataDirectory,
                [
                    "--type=" + type switch { BackupType.Full => "full", BackupType.Differential => "diff", _ => "incr" }, "--start-fast",
                    .. requestId is null ? Array.Empty<string>() : [$"--annotation={CatalogReader.RequestAnnotation}={requestId}"],
                    .. isExtra ? [$"--annotation={CatalogReader.ExtraAnnotation}=y"] : Array.Empty<string>(),
                    "--no-expire-auto", "backup",
                ],
                progress, cancellationToken);
        }
        catch (PgClusterException) when (ArchiveQueue.Waiting(server.Options.DataDirectory).Order(StringComparer.Ordinal)
            .FirstOrDefault() is { } oldest
            && DataDirectoryProcesses.FindPostmaster(server.Options.DataDirectory) is not null)
        {
            // If the archiver is the cause, pgBackRest reports only a timeout. This call then fails with the real error.
            await PushAsync(oldest, cancellationToken);
            throw;
        }
    }

    public async Task ExpireAsync(int fullBackups, CancellationToken cancellationToken)
    {
        if (engine.HasGeneratedConfig)
        {
            await engine.QueryAsync(
                [string.Create(CultureInfo.InvariantCulture, $"--repo1-retention-full={fullBackups}"), "expire"], cancellationToken);
        }
        else if (!await IsExpiryDisabledAsync(cancellationToken))
        {
            await engine.QueryAsync(["expire"], cancellationToken);
        }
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
            await (server.Time.GetElapsedTime(began) < ArchiveTimeout
                ? Task.Delay(PollInterval, server.Time, cancellationToken)
                : throw new PgClusterException(
                    Reason.BackupFailed, $"{server.Options.NodeName} did not archive WAL segment {segment} within a minute"));
        }
    }

    /// <summary>Only the help command shows the value that results from all sections and included files.</summary>
    private async Task<bool> IsExpiryDisabledAsync(CancellationToken cancellationToken) =>
        (await engine.QueryAsync(["help", "backup", "expire-auto"], cancellationToken)).Split('\n', StringSplitOptions.TrimEntries)
            .Any(line => line.Split(": ") is ["current", not ("y" or "true")]);

    private Task<string> PushAsync(string file, CancellationToken cancellationToken) =>
        engine.QueryAsync(["--no-archive-async", "archive-push", Path.GetFullPath(server.InData($"pg_wal/{file}"))], cancellationToken);

    private void WakeArchiver()
    {
        var postmaster = DataDirectoryProcesses.FindPostmaster(server.Options.DataDirectory);
        foreach (var archiver in postmaster is { Pid: var pid } ? ProcessTree.ChildrenTitled(pid, "archiver") : [])
        {
            archiver.Signal(UnixSignal.User1);
        }
    }
}
