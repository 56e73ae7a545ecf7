using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>Turns the local data directory into that of a standby, by a rewind or a base backup.</summary>
internal interface IStandbySource
{
    /// <summary>
    /// What <see cref="RejoinRule"/> decides by: this server, running or not, first, and then the upstream, which has to answer: as a
    /// standby asks it (IDENTIFY_SYSTEM), and as the superuser for its timeline's history file.
    /// </summary>
    Task<RejoinSituation> InspectAsync(UpstreamAddress upstream, CancellationToken cancellationToken);

    /// <summary>
    /// Bytes that a base backup of <paramref name="upstream"/> would bring over, without WAL: asked of that server, as the superuser.
    /// </summary>
    Task<long> GetCopySizeAsync(UpstreamAddress upstream, CancellationToken cancellationToken);

    /// <summary>
    /// Takes back with pg_rewind what only this stopped server has, keeps its own configuration, and makes it a standby of
    /// <paramref name="upstream"/>, a primary; does not start it. Safe to repeat after a crash: until it has come to its end the directory
    /// cannot be started.
    /// </summary>
    /// <param name="upstream">The primary to copy from and to follow.</param>
    /// <param name="keepCopy">
    /// Keep the WAL that is discarded, and pg_control, in DATADIR.diverged-TIME. Otherwise rejoin.keep_wal_limit applies.
    /// </param>
    /// <param name="cancellationToken">Ends it; it can be repeated.</param>
    /// <param name="progress">Called about once a second, on any thread. It must neither block nor throw.</param>
    /// <exception cref="PgClusterException">With pg_rewind's last lines when it cannot: clone then.</exception>
    Task<RejoinResult> RewindAsync(
        UpstreamAddress upstream, bool keepCopy, CancellationToken cancellationToken, Action<CopyProgress>? progress = null);

    /// <summary>
    /// Makes a new base backup of <paramref name="upstream"/> beside the data directory of this stopped server, gives it the node's own
    /// configuration, lets it take the data directory's place when it is complete, starts it, and removes the old one when it streams. Safe
    /// to repeat after a crash.
    /// </summary>
    /// <param name="upstream">The server to copy and to follow.</param>
    /// <param name="keepOld">
    /// Keep the old data directory as DATADIR.before-TIME. Otherwise its WAL is kept, within rejoin.keep_wal_limit.
    /// </param>
    /// <param name="start">What has it started, where somebody else is its parent; null for this object.</param>
    /// <param name="cancellationToken">Ends it; it can be repeated.</param>
    /// <param name="progress">Called about once a second, on any thread. It must neither block nor throw.</param>
    Task<RejoinResult> CloneAsync(
        UpstreamAddress upstream, bool keepOld, Func<CancellationToken, Task>? start, CancellationToken cancellationToken,
        Action<CopyProgress>? progress = null);

    /// <summary>
    /// Removes what a clone that was cut short left beside the data directory of a server that runs, the old data of one whose agent died
    /// before it saw the new server stream included. Nothing of what was kept on purpose. For when the node streams.
    /// </summary>
    Task CleanUpAfterRejoinAsync(CancellationToken cancellationToken);
}

/// <summary>How far a base backup or a rewind has come.</summary>
/// <param name="BytesTotal">An estimate, which grows when the source does.</param>
internal readonly record struct CopyProgress(long BytesDone, long BytesTotal);
