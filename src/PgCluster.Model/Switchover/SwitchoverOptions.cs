namespace PgCluster;

/// <summary>The source, target and options of a database move.</summary>
public sealed record SwitchoverOptions
{
    /// <summary>The libpq URI of the source database. Its SQL role must own the tables or be a superuser.</summary>
    public required string SourceUri { get; init; }

    /// <summary>
    /// The libpq URI of the target database. Its SQL role must be a superuser or have the privileges that <see cref="Engine"/> needs.
    /// </summary>
    public required string TargetUri { get; init; }

    /// <summary>
    /// The URI by which the target server reaches the source, for the logical engine; null to use <see cref="SourceUri"/>.
    /// </summary>
    public string? SourceUriForTarget { get; init; }

    /// <summary>
    /// The URI by which the source server reaches the target, for reverse replication; null to use <see cref="TargetUri"/>.
    /// </summary>
    public string? TargetUriForSource { get; init; }

    /// <summary>The replication method.</summary>
    public SwitchoverEngine Engine { get; init; }

    /// <summary>How writes are stopped for the cutover.</summary>
    public SwitchoverStop Stop { get; init; }

    /// <summary>The schemas to move; empty for all except the system schemas.</summary>
    public IReadOnlyList<string> Schemas { get; init; } = [];

    /// <summary>The tables to exclude, as schema.table with * and ? as wildcards.</summary>
    public IReadOnlyList<string> ExcludedTables { get; init; } = [];

    /// <summary>True to copy the schema with pg_dump. Otherwise the target must already have the same schema.</summary>
    public bool CopySchema { get; init; }

    /// <summary>True to create the source server's SQL roles that the target lacks, with their passwords.</summary>
    public bool CopyRoles { get; init; }

    /// <summary>True to give every object to the SQL role of <see cref="TargetUri"/> instead of its owner on the source.</summary>
    public bool NoOwner { get; init; }

    /// <summary>The checks whose failure is accepted.</summary>
    public IReadOnlyList<SwitchoverRisk> Accept { get; init => field = value ?? []; } = [];

    /// <summary>True to truncate target tables that contain rows. Otherwise such tables cause a refusal.</summary>
    public bool TruncateTarget { get; init; }

    /// <summary>How much data is compared before the cutover.</summary>
    public SwitchoverVerify Verify { get; init; } = SwitchoverVerify.Sample;

    /// <summary>The number of tables, or parts of large tables, that are copied in parallel; 1 to 64.</summary>
    public int Jobs { get; init; } = 2;

    /// <summary>The maximum lag of the target at the start of the cutover, in bytes of WAL or rows of the change log.</summary>
    public long MaxLag { get; init; } = 1_000_000;

    /// <summary>
    /// True to replicate from the target to the source after the cutover, so that a rollback is possible until the move is completed.
    /// </summary>
    public bool WayBack { get; init; } = true;

    /// <inheritdoc/>
    public override string ToString() => $"Engine = {Engine}, Stop = {Stop}, Verify = {Verify}";
}

/// <summary>A check of a database move that warns of a known loss or disruption, and that a user can accept.</summary>
public enum SwitchoverRisk
{
    /// <summary>Definitions on the target differ from the source's.</summary>
    Definitions,

    /// <summary>Not all large objects are copied, or the source continues to accept writes to them.</summary>
    LargeObjects,

    /// <summary>A subscription continues to write to the source.</summary>
    Subscriptions,

    /// <summary>A publication FOR ALL TABLES also publishes the tables of the move.</summary>
    AllTablePublications,
}

/// <summary>The method by which a database move replicates data from the source to the target.</summary>
public enum SwitchoverEngine
{
    /// <summary>Logical if the servers and privileges allow it, otherwise Changelog.</summary>
    Auto = 0,

    /// <summary>PostgreSQL's logical replication, with a publication and a subscription.</summary>
    Logical,

    /// <summary>
    /// Triggers log the keys of changed rows, and those rows are copied in batches. For servers without logical replication.
    /// </summary>
    Changelog,
}

/// <summary>How writes are stopped while the last changes are replicated. Every method also locks the tables against writes.</summary>
public enum SwitchoverStop
{
    /// <summary>The cluster's poolers are paused, repointed to the target and resumed. Applications only see a delay.</summary>
    Pooler = 0,

    /// <summary>
    /// Applications that use PgCluster.Switchover wait at their next checkout of a connection, and then connect to the target.
    /// </summary>
    Gate,

    /// <summary>
    /// Clients are not paused. Writers wait for the locks, and after the cutover the source refuses writes from every SQL role.
    /// </summary>
    ReadOnly,
}

/// <summary>How much of the target's data is compared with the source before the cutover.</summary>
public enum SwitchoverVerify
{
    /// <summary>No comparison.</summary>
    None = 0,

    /// <summary>
    /// Row counts of every table, and checksums of every row of a small table and of one row in a hundred of a large one.
    /// </summary>
    Sample,

    /// <summary>Row counts and checksums of every row.</summary>
    Full,
}
