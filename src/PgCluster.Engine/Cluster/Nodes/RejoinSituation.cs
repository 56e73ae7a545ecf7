using System.Text.Json;

namespace PgCluster.Engine.Cluster;

/// <summary>A node and the server it is to follow, seen one right after the other.</summary>
/// <param name="Node">The node that wants to come back.</param>
/// <param name="Upstream">The server to stream from.</param>
internal sealed record RejoinSituation(RejoinNode Node, RejoinUpstream Upstream) : IJsonRecord;

/// <summary>What is known of the node that wants to come back.</summary>
internal sealed record RejoinNode
{
    /// <summary>False when there is no data directory that PostgreSQL could start from.</summary>
    public bool HasData { get; init; } = true;

    /// <summary>True when the data directory has files, but no usable pg_control.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>System identifier of its data directory.</summary>
    public string SystemIdentifier { get; init; } = "";

    /// <summary>True while its server runs.</summary>
    public bool Running { get; init; }

    /// <summary>What it runs as, or would start as.</summary>
    public NodeRole Role { get; init; }

    /// <summary>True when it was shut down in an orderly way.</summary>
    public bool CleanShutdown { get; init; }

    /// <summary>The timelines its WAL went through.</summary>
    public TimelineHistory History { get; init; } = new(1, []);

    /// <summary>Where its latest checkpoint begins: its WAL goes at least that far.</summary>
    public Lsn Checkpoint { get; init; }

    /// <summary>Where its own WAL ends, received but not replayed WAL included; null when that could not be found out.</summary>
    public Lsn? WalEnd { get; init; }

    /// <summary>
    /// Where the WAL begins that only its upstream can give it; null when it streams, has an archive to get WAL from (restore_command), or
    /// nobody can say.
    /// </summary>
    public Lsn? NextWal { get; init; }

    /// <summary>
    /// Whether it has a restore_command. Null unless the upstream has removed the WAL at the fork, or when an earlier agent answers.
    /// </summary>
    public bool? HasRestoreCommand { get; init; }

    /// <summary>wal_log_hints or data checksums are on, one of which pg_rewind needs.</summary>
    public bool CanBeRewound { get; init; }

    /// <summary>Why no copy can take the place of its data directory; null when one can, or an agent before this version answers.</summary>
    public string? CopyObstacle { get; init; }

    /// <summary>An earlier rewind of this directory did not come to its end: it must not be started as it is.</summary>
    public bool HalfRewound { get; init; }

    /// <summary>True when a restore in place has taken its relation files.</summary>
    public bool IsEmptied { get; init; }
}

/// <summary>What is known of the server to stream from.</summary>
/// <param name="SystemIdentifier">Its system identifier.</param>
/// <param name="History">The timelines its WAL went through.</param>
/// <param name="Position">Where its WAL ended when it was asked, after the other node was looked at.</param>
internal sealed record RejoinUpstream(string Name, string SystemIdentifier, TimelineHistory History, Lsn Position)
{
    /// <summary>Where the oldest WAL begins that it still has; null when that is not known.</summary>
    public Lsn? OldestWal { get; init; }

    /// <summary>full_page_writes: pg_rewind refuses to copy from a server without it.</summary>
    public bool FullPageWrites { get; init; } = true;

    /// <summary>Why an agent cannot copy it; null when it can, or an agent before this version answers.</summary>
    public string? CopyObstacle { get; init; }
}

/// <summary>What may be done to bring a node back.</summary>
internal sealed record RejoinOptions
{
    /// <summary>pg_rewind may be used.</summary>
    public bool AllowRewind { get; init; } = true;

    /// <summary>A new base backup may replace the data directory, when nothing less helps.</summary>
    public bool AllowClone { get; init; } = true;

    /// <summary>A person asked for a new base backup whatever is there, a data directory of another cluster included.</summary>
    public bool CloneAnyway { get; init; }

    /// <summary>What would be discarded is kept beside the data directory.</summary>
    public bool KeepCopy { get; init; }
}
