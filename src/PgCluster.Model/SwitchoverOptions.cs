namespace PgCluster;

/// <summary>What a switchover moves, from where, to where, and how.</summary>
public sealed record SwitchoverOptions
{
    /// <summary>libpq URI of the database the application uses now; its role owns the tables or is a superuser.</summary>
    public required string SourceUri { get; init; }

    /// <summary>libpq URI of the database it is to use; its role is a superuser or may do what <see cref="Engine"/> needs.</summary>
    public required string TargetUri { get; init; }

    /// <summary>
    /// How the target's server reaches the source, when that differs from <see cref="SourceUri"/>; null when not. For the logical engine.
    /// </summary>
    public string? SourceUriForTarget { get; init; }

    /// <summary>
    /// How the source's server reaches the target, when that differs from <see cref="TargetUri"/>; null when not. For the way back.
    /// </summary>
    public string? TargetUriForSource { get; init; }

    /// <summary>How the data is carried.</summary>
    public SwitchoverEngine Engine { get; init; }

    /// <summary>How clients are held back.</summary>
    public SwitchoverStop Stop { get; init; }

    /// <summary>Schemas to move; empty for all but the system's own.</summary>
    public IReadOnlyList<string> Schemas { get; init; } = [];

    /// <summary>Tables to leave out, as schema.table with * and ? as wildcards.</summary>
    public IReadOnlyList<string> ExcludedTables { get; init; } = [];

    /// <summary>Bring the schema over with pg_dump; otherwise it must be there and equal.</summary>
    public bool CopySchema { get; init; }

    /// <summary>Make the roles of the source's server that the target's lacks, with their passwords.</summary>
    public bool CopyRoles { get; init; }

    /// <summary>Give every object to the role of <see cref="TargetUri"/> instead of to its owner on the source.</summary>
    public bool NoOwner { get; init; }

    /// <summary>Checks whose failure does not refuse the move.</summary>
    public IReadOnlyList<SwitchoverRisk> Accept { get; init => field = value ?? []; } = [];

    /// <summary>Empty tables of the target that hold rows; otherwise rows there are a reason to refuse.</summary>
    public bool TruncateTarget { get; init; }

    /// <summary>What is compared before the flip.</summary>
    public SwitchoverVerify Verify { get; init; } = SwitchoverVerify.Sample;

    /// <summary>Tables, or parts of large ones, copied at the same time; 1 to 64.</summary>
    public int Jobs { get; init; } = 2;

    /// <summary>Changes that the target may lack, in bytes of WAL or rows of the change log, when clients are stopped.</summary>
    public long MaxLag { get; init; } = 1_000_000;

    /// <summary>
    /// Keep the source following the target after the flip, so that there is a way back until the switchover is completed.
    /// </summary>
    public bool WayBack { get; init; } = true;
}

/// <summary>A check of a database move that fails for a known loss or disturbance, and that a user can accept.</summary>
public enum SwitchoverRisk
{
    /// <summary>Definitions on the target differ from the source's.</summary>
    Definitions,

    /// <summary>Large objects are not all carried, or the old database continues to take writes to them.</summary>
    LargeObjects,

    /// <summary>A subscription continues to write to the old database.</summary>
    Subscriptions,

    /// <summary>A publication FOR ALL TABLES also publishes the tables of the move.</summary>
    AllTablePublications,
}

/// <summary>How a switchover carries data from the source to the target.</summary>
public enum SwitchoverEngine
{
    /// <summary>Logical where the servers and rights allow it, otherwise the change log.</summary>
    Auto = 0,

    /// <summary>PostgreSQL's own publication and subscription.</summary>
    Logical,

    /// <summary>
    /// Triggers that log the keys of changed rows, and syncs that bring those rows over: for servers without logical replication.
    /// </summary>
    Changelog,
}

/// <summary>
/// How clients are held back while the last changes are carried over. In each of them the tables are locked against writes as well.
/// </summary>
public enum SwitchoverStop
{
    /// <summary>The cluster's poolers are paused and afterwards lead to the target: applications notice nothing.</summary>
    Pooler = 0,

    /// <summary>
    /// Applications with the gate of PgCluster.Switchover wait at their next checkout and then open connections to the target.
    /// </summary>
    Gate,

    /// <summary>Nobody is held back: writers wait for the locks, and after the flip the source refuses writes of every role.</summary>
    ReadOnly,
}

/// <summary>How much of the copy is compared with the source before the flip is allowed.</summary>
public enum SwitchoverVerify
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>
    /// Row counts of every table, and checksums of every row of a small table and of one row in a hundred of a large one.
    /// </summary>
    Sample,

    /// <summary>Row counts and checksums of every row.</summary>
    Full,
}
