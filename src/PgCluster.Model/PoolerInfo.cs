namespace PgCluster;

/// <summary>One PgBouncer of a cluster and what the process that keeps it says.</summary>
public sealed record PoolerInfo
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The pooler's name.</summary>
    public required string Name { get; init; }

    /// <summary>Host name or address its clients connect to.</summary>
    public required string Host { get; init; }

    /// <summary>TCP port its clients connect to.</summary>
    public required int Port { get; init; }

    /// <summary>The PostgreSQL node it stands beside; null for an application host's pooler.</summary>
    public string? Node { get; init; }

    /// <summary>host:port of the process that keeps its pauses.</summary>
    public string Keeper { get; init; } = "";

    /// <summary>
    /// True when its keeper is pgsql-cluster-manager's agent: that pauses and resumes it, and says nothing of it. <see cref="State"/> is
    /// Active then, for lack of a word.
    /// </summary>
    public bool IsPgcm { get; init; }

    /// <summary>Whether clients are served.</summary>
    public PoolerState State { get; init; }

    /// <summary>
    /// True when it shuts down: it takes no new clients, waits for the last one to leave, and is not paused any more, because nobody could
    /// resume it. <see cref="State"/> is Unreachable then.
    /// </summary>
    public bool ShutsDown { get; init; }

    /// <summary>Why it cannot be paused, with what to do about it; null when it can be.</summary>
    public string? Obstacle { get; init; }

    /// <summary>host:port its databases point to; several are joined by commas; null when unknown.</summary>
    public string? PointsTo { get; init; }

    /// <summary>The databases it serves.</summary>
    public IReadOnlyList<string> Databases { get; init => field = Indexable.Of(value); } = [];

    /// <summary>session, transaction or statement; several are joined by commas; null when unknown.</summary>
    public string? PoolMode { get; init; }

    /// <summary>Clients connected.</summary>
    public int Clients { get; init; }

    /// <summary>Clients that wait for a server.</summary>
    public int ClientsWaiting { get; init; }

    /// <summary>How many connections to its server it may open for the databases and users that it has served; null when unknown.</summary>
    public int? MostServers { get; init; }

    /// <summary>The pause it is under; null when none of ours.</summary>
    public PauseLease? Lease { get; init; }

    /// <summary>Its last pause of ours, the present one included; null when its keeper has made none.</summary>
    public PoolerPause? LastPause { get; init; }

    /// <summary>Its own settings; null when unknown.</summary>
    public PoolerSettings? Settings { get; init; }

    /// <summary>PgBouncer's version; null when unknown.</summary>
    public string? Version { get; init; }

    /// <summary>What the state was concluded from, in words.</summary>
    public string Evidence { get; init; } = "";
}

/// <summary>Whether a pooler lets its clients through.</summary>
public enum PoolerState
{
    /// <summary>The pooler or its keeper does not answer.</summary>
    Unreachable = 0,

    /// <summary>Clients are served.</summary>
    Active,

    /// <summary>A pause was asked for and waits for transactions to end; new queries queue already.</summary>
    Pausing,

    /// <summary>Clients wait.</summary>
    Paused,
}

/// <summary>
/// What a PgBouncer's own configuration says (SHOW CONFIG), as far as its clients depend on it while it is paused or its server is gone.
/// Null is unknown.
/// </summary>
public sealed record PoolerSettings
{
    /// <summary>
    /// query_wait_timeout, in seconds: how long a client may wait for a server, a pause included, before it is disconnected; 0 for as long
    /// as it takes.
    /// </summary>
    public double? QueryWaitTimeoutSeconds { get; init; }

    /// <summary>query_timeout, in seconds: how long a query may take, its wait in a pause included; 0 for as long as it takes.</summary>
    public double? QueryTimeoutSeconds { get; init; }

    /// <summary>
    /// transaction_timeout, in seconds: how long a transaction may take, its wait in a pause included; 0 for as long as it takes. PgBouncer
    /// before 1.25 has none.
    /// </summary>
    public double? TransactionTimeoutSeconds { get; init; }

    /// <summary>server_login_retry, in seconds: how long nobody tries again after a server could not be reached.</summary>
    public double? ServerLoginRetrySeconds { get; init; }

    /// <summary>
    /// tcp_user_timeout, in milliseconds: how long what was sent to a server may stay without an answer of its host; 0 for as long as the
    /// system waits.
    /// </summary>
    public double? TcpUserTimeoutMilliseconds { get; init; }

    /// <summary>tcp_keepidle, in seconds; 0 for the system's default, and when tcp_keepalive is off.</summary>
    public double? TcpKeepIdleSeconds { get; init; }

    /// <summary>max_client_conn.</summary>
    public int? MaxClientConnections { get; init; }

    /// <summary>max_prepared_statements; 0 when it is off, and before PgBouncer 1.21.</summary>
    public int? MaxPreparedStatements { get; init; }

    /// <summary>client_tls_sslmode, for example disable or require.</summary>
    public string? ClientTlsMode { get; init; }
}

/// <summary>A pause that a pooler was in, or is.</summary>
public sealed record PoolerPause
{
    /// <summary>Id of its lease.</summary>
    public required string Id { get; init; }

    /// <summary>Who asked for it, in words.</summary>
    public string Holder { get; init; } = "";

    /// <summary>Since when clients wait, by the keeper's clock.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>Since when they are served again; null while they wait.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>What ended it, in words; empty while it lasts.</summary>
    public string EndedBy { get; init; } = "";
}

/// <summary>A pause that ends by itself. Its id is the token: only who has it may end it early.</summary>
public sealed record PauseLease
{
    /// <summary>The token.</summary>
    public required string Id { get; init; }

    /// <summary>The pooler it holds.</summary>
    public required string Pooler { get; init; }

    /// <summary>Who asked, in words.</summary>
    public string Holder { get; init; } = "";

    /// <summary>When the pause was asked for, by the keeper's clock.</summary>
    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>When the keeper resumes whatever happens, by its clock.</summary>
    public required DateTimeOffset ExpiresAt { get; init; }
}
