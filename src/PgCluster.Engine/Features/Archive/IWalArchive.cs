namespace PgCluster.Engine.Features.Archive;

/// <summary>The local server's use of the WAL archive: restore_command, and the WAL that a former primary did not archive.</summary>
internal interface IWalArchive
{
    /// <summary>
    /// Overrides restore_command of a primary or a streaming standby with a command that fails immediately. A vote, a promotion and a
    /// change of the upstream do the same. False when the server is in another state or has no restore_command.
    /// </summary>
    Task<bool> SuspendRestoreCommandAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Removes the override of restore_command, unless it was needed within the last <paramref name="hold"/>. An override that an earlier
    /// agent process has left is removed too.
    /// </summary>
    Task ResumeRestoreCommandAsync(TimeSpan hold, CancellationToken cancellationToken);

    /// <summary>
    /// Records that the segments before that of <paramref name="position"/> are archived. A promotion queues the rest for the archiver.
    /// </summary>
    void RecordArchivePosition(Lsn position);

    /// <summary>
    /// On a primary, keeps the archiver working when archive_command refuses a file that the former primary has archived. Also
    /// withdraws a gap that was recorded at the promotion, if restore_command returns its segments.
    /// </summary>
    Task WatchInheritedWalAsync(CancellationToken cancellationToken);
}
