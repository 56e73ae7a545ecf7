using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>The role of the local server, and the upstream that it streams from.</summary>
internal interface IServerReplication
{
    /// <summary>
    /// Promotes a standby and returns when it accepts writes, with the new timeline. Success when it is a primary already. Sessions that
    /// keep it from replaying what it has received are ended. WAL that the former primary has not archived is queued for the archiver. A
    /// standby whose restore_command hangs is restarted first.
    /// </summary>
    /// <param name="leastTimeline">The lowest number for the new timeline. Other servers may have used those below it.</param>
    Task<int> PromoteAsync(CancellationToken cancellationToken, int leastTimeline = 0);

    /// <summary>
    /// Makes this server a standby of <paramref name="upstream"/>: writes primary_conninfo and standby.signal, reloads a standby that runs,
    /// starts one that does not. A server that runs as a primary is refused: stop it first. The reload is read back. A standby that ignores
    /// it, or whose restore_command hangs, is restarted unless it streams.
    /// </summary>
    Task FollowAsync(UpstreamAddress upstream, CancellationToken cancellationToken);

    /// <summary>
    /// Takes a running standby off its upstream and returns when it is certain that it receives, and so acknowledges, nothing more:
    /// primary_conninfo is emptied, what stood there is kept for <see cref="FollowAsync"/>, which alone brings it back. Success when it is
    /// detached already. A standby that ignores the reload is restarted; where that is impossible, the error names the file and line.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait for the detachment; the standby may or may not be detached then.</param>
    Task<DetachedStandby> DetachFromUpstreamAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Waits until this standby has replayed past <paramref name="lsn"/>, polling each millisecond. Returns what it has replayed.
    /// </summary>
    Task<Lsn> WaitForReplayAsync(Lsn lsn, CancellationToken cancellationToken);
}
