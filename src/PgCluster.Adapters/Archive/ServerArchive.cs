using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Features.Archive;

namespace PgCluster.Adapters.Archive;

/// <summary>
/// Archives the WAL that a former primary did not archive. At a promotion, it queues those inherited files (see
/// <see cref="ArchiveQueue"/>). It then watches the archiver, because archive_command may refuse a file that the archive already has.
/// </summary>
internal sealed class ServerArchive(
    ServerInstance server, ServerSql db, RestoreCommandOverride restore, UnreplayedWal unreplayed) : IWalArchive
{
    private readonly RefusalTracker _refusals = new();
    private Archiving? _archiving;
    private volatile MissingWal? _missing;

    public Task<bool> SuspendRestoreCommandAsync(CancellationToken cancellationToken) => restore.SuspendAsync(cancellationToken);

    public Task ResumeRestoreCommandAsync(TimeSpan hold, CancellationToken cancellationToken) =>
        restore.ResumeAsync(hold, cancellationToken);

    public void RecordArchivePosition(Lsn position)
    {
        // Not during a promotion, which queues files by the recorded position.
        if (_archiving is { Queue: { } queue } archiving && !restore.IsRoleChanging)
        {
            queue.Record(position, isIdle: !archiving.Always && File.Exists(server.InData(ServerInstance.StandbySignal)));
        }
    }

    public async Task WatchInheritedWalAsync(CancellationToken cancellationToken)
    {
        const string Sql = """
            SELECT concat_ws(' ', archived_count, failed_count, coalesce(last_failed_wal, ''))
            FROM pg_stat_archiver WHERE NOT pg_is_in_recovery()
            """;
        if (_archiving is not { Queue: { } queue, Postmaster: var postmaster })
        {
            return;
        }

        await LookForMissingWalAsync(queue, cancellationToken);
        queue.RememberPartialSegments();
        if (queue.Inherited() is not { Count: > 0 } files)
        {
            queue.ForgetInherited();
            _refusals.Clear();
            return;
        }

        if ((await db.RunAsync(Sql, cancellationToken))?.Split(' ') is not [var archivedCount, var failedCount, var lastFailedWal])
        {
            return;
        }

        var counters = new ArchiverCounters(Number(archivedCount), Number(failedCount), lastFailedWal);

        // RefusalTracker.Next advances the state of each file, and returns what to do with it. A file that was archived since the list was
        // read is no longer queued, and would be mistaken for one that was set aside. The inherited files are therefore read again.
        var queued = files.Where(queue.IsQueued).ToHashSet();
        var actions = files.Intersect(queue.Inherited())
            .Select(file => (File: file, Action: _refusals.Next(file, queued.Contains(file), counters))).ToList();
        foreach (var (file, action) in actions)
        {
            switch (action)
            {
                case RefusalAction.SetAside:
                    queue.SetAside(file);
                    break;
                case RefusalAction.Queue:
                    queue.Queue(file);
                    break;
                case RefusalAction.MarkArchived:
                    await AcceptRefusalAsync(queue, file, cancellationToken);
                    break;
            }
        }

        AsyncArchiver.EndAttempts(postmaster, [.. queue.Inherited().Where(file => !queue.IsQueued(file))]);
        if (actions.Exists(one => one.Action != RefusalAction.None))
        {
            // Wakes the archiver, which sleeps for a minute after a failure. It is found by its process title, because version 13 does
            // not list it in pg_stat_activity. A session of a role named "archiver" has that title too, but the signal does nothing to it.
            foreach (var archiver in ProcessTree.ChildrenTitled(postmaster.Pid, "archiver"))
            {
                archiver.Signal(UnixSignal.User1);
            }
        }

        // RefusalTracker needs another file to succeed, in order to tell a refused file from a broken archive_command.
        if (actions.Exists(one => one.Action == RefusalAction.SetAside) && ArchiveQueue.Waiting(server.Options.DataDirectory).Count == 0)
        {
            await CompleteSegmentAsync(cancellationToken);
        }

        static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
    }

    internal async Task<PostgresStatus> WithArchiveAsync(
        PostgresStatus status, ProcessIdentity postmaster, CancellationToken cancellationToken)
    {
        if (await ReadArchivingAsync(postmaster, cancellationToken) is not { Queue: { } queue } archiving)
        {
            return status;
        }

        return status with
        {
            Archive = queue.Read(archiving.Always, status.Role == NodeRole.Primary ? status.Lsn : null),

            // pg_stat_archiver keeps the last failure of a file that no longer waits.
            ArchiverFailing = status is { ArchiverFailing: true, ArchiveBacklog: > 0 },
        };
    }

    /// <summary>
    /// Queues the WAL that the former primary may not have archived. Call it before the promotion, because the first checkpoint after it
    /// may remove every segment that is marked as archived. With archive_mode = always, the standby's marks are already correct.
    /// </summary>
    internal async Task InheritUnarchivedWalAsync(
        ProcessIdentity postmaster, NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (await ReadArchivingAsync(postmaster, cancellationToken) is not { Always: false, Queue: { } queue })
        {
            return;
        }

        var standby = await StandbySnapshot.TakeAsync(connection, cancellationToken);
        try
        {
            var timeline = await StandbySnapshot.ReadTimelineAsync(connection, server.Timelines, cancellationToken);
            var received = await unreplayed.FindEndAsync(connection, timeline, standby.Replayed, cancellationToken);
            var (queued, missing) = queue.Inherit(timeline, received ?? standby.Received);
            PostgresLog.Inherited(server.Logger, server.Options.NodeName, queued);
            if (missing is not null)
            {
                _missing = missing;
                PostgresLog.ArchiveGap(server.Logger, server.Options.NodeName, missing.Gap);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            // Clients wait for the promotion, so it continues despite this error.
            PostgresLog.ArchiveGap(
                server.Logger, server.Options.NodeName, $"the unarchived WAL of the former primary could not be queued: {e.Message}");
        }
    }

    /// <summary>Queues files of pg_wal that the archive may have already.</summary>
    internal async Task QueueAsync(ProcessIdentity postmaster, IReadOnlyList<string> names, CancellationToken cancellationToken)
    {
        if (names.Count > 0 && await ReadArchivingAsync(postmaster, cancellationToken) is { Queue: { } queue })
        {
            queue.Remember(names);
            foreach (var name in names)
            {
                queue.Queue(name);
            }
        }
    }

    /// <summary>Records the files that wait for an archiver that was killed.</summary>
    internal void RememberQueue()
    {
        try
        {
            _archiving?.Queue?.Remember([]);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A broken archive may have filled the disk, which must not keep the server from stopping.
        }
    }

    /// <summary>Gives an idle archiver a new file, which shows whether the archive works.</summary>
    private async Task CompleteSegmentAsync(CancellationToken cancellationToken)
    {
        // A switch does nothing in an empty segment.
        const string Sql = "SELECT pg_create_restore_point('pgcluster')::text || pg_switch_wal()::text";
        try
        {
            await db.RunAsync(Sql, cancellationToken);
        }
        catch (PgClusterException e) when (e.InnerException is PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege })
        {
            // The next segment that the workload completes also shows whether the archive works.
        }
    }

    /// <summary>
    /// Marks a file as archived that archive_command refuses, presumably because the archive has it already. That copy may have been cut
    /// short by the crash of the former primary, so restore_command, if there is one, verifies it.
    /// </summary>
    private async Task AcceptRefusalAsync(ArchiveQueue queue, string file, CancellationToken cancellationToken)
    {
        var command = await ReadRestoreCommandAsync(cancellationToken);
        if (command == RestoreCommandOverride.SuspendedRestoreCommand)
        {
            // The file is queued again, and verified after the operation.
            return;
        }

        // A partial segment, and the history file of a skipped timeline number, may rightly differ from the archived file of that name.
        var skipsVerification = command.Length == 0 || ArchiveQueue.IsPartial(file) || server.SkippedTimelines.IsSkipped(file);
        if (skipsVerification)
        {
            PostgresLog.RefusalAccepted(server.Logger, server.Options.NodeName, file);
        }
        else if (!await ArchivedCopy.MatchesAsync(server, file, command, cancellationToken))
        {
            var kept = server.Kept().Keep([server.InData(Path.Combine("pg_wal", file))], move: false);
            var whereKept = kept is null ? "" : $"; a copy is in {kept}";
            var gap = queue.RecordGap(
                $"archive_command fails for {file}, and restore_command does not return an identical file{whereKept}");
            PostgresLog.ArchiveGap(server.Logger, server.Options.NodeName, gap);
        }

        queue.MarkArchived(file);
    }

    /// <summary>
    /// Asks the archive for one of the segments that this node lacked at its promotion. The recorded gap is withdrawn when all of them were
    /// found, and stays at the first one that was not.
    /// </summary>
    private async Task LookForMissingWalAsync(ArchiveQueue queue, CancellationToken cancellationToken)
    {
        if (_missing is not { } missing)
        {
            return;
        }

        // An error ends the search too. If it recurred in every round, the inherited files would never be watched.
        _missing = null;
        var command = await ReadRestoreCommandAsync(cancellationToken);
        if (command == RestoreCommandOverride.SuspendedRestoreCommand)
        {
            _missing = missing;
            return;
        }

        if (command.Length == 0)
        {
            return;
        }

        using var check = new ArchivedSegmentCheck(server, command);
        if (!await check.IsCompleteAsync(missing.Unverified.Dequeue(), cancellationToken))
        {
            return;
        }

        if (missing.Unverified.Count > 0)
        {
            _missing = missing;
            return;
        }

        queue.ForgetGap(missing.Gap);
        PostgresLog.ArchiveGapWithdrawn(server.Logger, server.Options.NodeName);
    }

    private Task<string> ReadRestoreCommandAsync(CancellationToken cancellationToken) =>
        server.Tools().ReadSettingAsync("restore_command", server.ConfigArguments, cancellationToken);

    /// <summary>Reads archive_mode and wal_segment_size once for each postmaster, because they change only with a restart.</summary>
    private async Task<Archiving> ReadArchivingAsync(ProcessIdentity postmaster, CancellationToken cancellationToken)
    {
        const string Sql = "SELECT current_setting('archive_mode') || ' ' || pg_size_bytes(current_setting('wal_segment_size'))";
        if (_archiving is { } known && known.Postmaster == postmaster)
        {
            return known;
        }

        var row = (await db.ScalarAsync(Sql, cancellationToken))!.Split(' ');
        var (mode, segmentBytes) = (row[0], row[1]);
        var queue = mode == "off"
            ? null
            : new ArchiveQueue(server.Options.DataDirectory, long.Parse(segmentBytes, CultureInfo.InvariantCulture), server.Owner);
        return _archiving = new Archiving(postmaster, Always: mode == "always", queue);
    }

    /// <param name="Queue">Null when archive_mode is off.</param>
    private sealed record Archiving(ProcessIdentity Postmaster, bool Always, ArchiveQueue? Queue);
}
