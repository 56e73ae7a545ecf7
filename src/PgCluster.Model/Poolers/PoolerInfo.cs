namespace PgCluster;

/// <summary>One PgBouncer of a cluster, as its controller (an agent or a proxy) reports it.</summary>
public sealed record PoolerInfo
{
    private static readonly IReadOnlyDictionary<string, string> NoReadDatabases = ValueDictionary<string>.None;

    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The pooler's name.</summary>
    public required string Name { get; init; }

    /// <summary>The host name or address that clients connect to.</summary>
    public required string Host { get; init; }

    /// <summary>The TCP port that clients connect to.</summary>
    public required int Port { get; init; }

    /// <summary>The node on whose host the pooler runs; null for a pooler on an application host.</summary>
    public string? Node { get; init; }

    /// <summary>The controller's address as host:port.</summary>
    public string Keeper { get; init; } = "";

    /// <summary>
    /// True when the controller is an agent of pgsql-cluster-manager. That agent can pause and resume the pooler but reports no state, so
    /// <see cref="State"/> is always Active.
    /// </summary>
    public bool IsPgcm { get; init; }

    /// <summary>Whether the pooler serves clients.</summary>
    public PoolerState State { get; init; }

    /// <summary>
    /// True when PgBouncer is shutting down and waits for its last clients. It accepts no new clients, and is no longer paused, because it
    /// could not be resumed. <see cref="State"/> is then Unreachable.
    /// </summary>
    public bool ShutsDown { get; init; }

    /// <summary>The reason why the pooler cannot be paused, with a remedy; null when it can be paused.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The servers that its databases point to, as host:port joined by commas; null when unknown.</summary>
    public string? PointsTo { get; init; }

    /// <summary>True when the pooler also serves every other database of the primary, through the entry <c>*</c>.</summary>
    public bool HasWildcard { get; init; }

    /// <summary>The databases that the pooler serves.</summary>
    public IReadOnlyList<string> Databases { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The server that the read-only entries point to, as host:port; null when the pooler has none.</summary>
    public string? ReadsFrom { get; init; }

    /// <summary>The name of the read-only entry for each of <see cref="Databases"/> that has one.</summary>
    public IReadOnlyDictionary<string, string> ReadDatabases { get; init => field = ValueDictionary<string>.Of(value); } =
        NoReadDatabases;

    /// <summary>
    /// The error that keeps the proxy from repointing the pooler, where the cluster has no etcd to report it in; otherwise null.
    /// </summary>
    public string? RepointError { get; init; }

    /// <summary>The pool modes in use (session, transaction or statement), joined by commas; null when unknown.</summary>
    public string? PoolMode { get; init; }

    /// <summary>The number of connected clients.</summary>
    public int Clients { get; init; }

    /// <summary>The number of clients that wait for a server connection.</summary>
    public int ClientsWaiting { get; init; }

    /// <summary>The maximum number of server connections for the databases and users seen so far; null when unknown.</summary>
    public int? MostServers { get; init; }

    /// <summary>The current pause; null when PgCluster has not paused the pooler.</summary>
    public PauseLease? Lease { get; init; }

    /// <summary>The current or latest pause by PgCluster; null when the controller has not paused the pooler since it started.</summary>
    public PoolerPause? LastPause { get; init; }

    /// <summary>PgBouncer's settings; null when unknown.</summary>
    public PoolerSettings? Settings { get; init; }

    /// <summary>PgBouncer's version; null when unknown.</summary>
    public string? Version { get; init; }

    /// <summary>The observation on which the state is based.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>CLUSTER/NAME, which the cmdlets accept as a name.</summary>
    public override string ToString() => $"{Cluster}/{Name}";
}

/// <summary>Whether a pooler serves its clients.</summary>
public enum PoolerState
{
    /// <summary>The pooler or its controller does not respond.</summary>
    Unreachable = 0,

    /// <summary>The pooler serves clients.</summary>
    Active,

    /// <summary>A pause has begun and waits for open transactions to finish. New queries are already queued.</summary>
    Pausing,

    /// <summary>The pooler is paused, and its clients wait.</summary>
    Paused,
}

/// <summary>The PgBouncer settings (SHOW CONFIG) that affect clients during a pause or a failover. A null value is unknown.</summary>
public sealed record PoolerSettings
{
    /// <summary>
    /// query_wait_timeout in seconds: how long a client may wait for a server, including during a pause. 0 means no limit.
    /// </summary>
    public double? QueryWaitTimeoutSeconds { get; init; }

    /// <summary>query_timeout in seconds: how long a query may take, including its wait during a pause. 0 means no limit.</summary>
    public double? QueryTimeoutSeconds { get; init; }

    /// <summary>
    /// transaction_timeout in seconds: how long a transaction may take, including its wait during a pause. 0 means no limit. The setting
    /// exists from PgBouncer 1.25.
    /// </summary>
    public double? TransactionTimeoutSeconds { get; init; }

    /// <summary>client_login_timeout in seconds; 0 for no limit, and null from a controller of version 0.3.0 or earlier.</summary>
    public double? ClientLoginTimeoutSeconds { get; init; }

    /// <summary>server_login_retry in seconds: the delay before a new attempt after a failed server connection.</summary>
    public double? ServerLoginRetrySeconds { get; init; }

    /// <summary>tcp_user_timeout in milliseconds: how long sent data may remain unacknowledged. 0 means the system's default.</summary>
    public double? TcpUserTimeoutMilliseconds { get; init; }

    /// <summary>tcp_keepidle, in seconds; 0 for the system's default, and when tcp_keepalive is off.</summary>
    public double? TcpKeepIdleSeconds { get; init; }

    /// <summary>max_client_conn.</summary>
    public int? MaxClientConnections { get; init; }

    /// <summary>max_prepared_statements; 0 when it is off, and before PgBouncer 1.21.</summary>
    public int? MaxPreparedStatements { get; init; }

    /// <summary>client_tls_sslmode, for example disable or require.</summary>
    public string? ClientTlsMode { get; init; }

    /// <summary>server_tls_sslmode; null if the proxy is older than version 0.4.0.</summary>
    public string? ServerTlsMode { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"max_client_conn = {MaxClientConnections}, query_wait_timeout = {QueryWaitTimeoutSeconds}";
}

/// <summary>A current or past pause of a pooler.</summary>
public sealed record PoolerPause
{
    /// <summary>The id of the pause's lease.</summary>
    public required string Id { get; init; }

    /// <summary>The user or agent that requested the pause.</summary>
    public string Holder { get; init; } = "";

    /// <summary>The start time, by the controller's clock.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>The end time; null while the pause lasts.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>The reason why the pause ended; empty while it lasts.</summary>
    public string EndedBy { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => $"paused by {Holder} at {Since:u}";
}

/// <summary>A pause that expires automatically. Its id is the token that is needed to resume the pooler earlier.</summary>
public sealed record PauseLease
{
    /// <summary>The token.</summary>
    public required string Id { get; init; }

    /// <summary>The paused pooler.</summary>
    public required string Pooler { get; init; }

    /// <summary>The user or agent that requested the pause.</summary>
    public string Holder { get; init; } = "";

    /// <summary>When the pause was requested, by the controller's clock.</summary>
    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>When the controller resumes the pooler at the latest, by its clock.</summary>
    public required DateTimeOffset ExpiresAt { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"paused by {Holder} until {ExpiresAt:u}";
}
