namespace PgCluster.Engine.State;

/// <summary>A row of SHOW DATABASES.</summary>
/// <param name="Name">What clients ask for.</param>
/// <param name="Host">Where it leads; null for the console's own.</param>
/// <param name="Port">TCP port it leads to.</param>
/// <param name="Database">The database on the server.</param>
/// <param name="PoolMode">session, transaction or statement; null for the pooler's default.</param>
/// <param name="CurrentConnections">Server connections open.</param>
/// <param name="Paused">True under a pause of this database.</param>
/// <param name="Disabled">True when new connections are refused.</param>
internal sealed record PoolerDatabase(
    string Name, string? Host, int Port, string Database, string? PoolMode, int CurrentConnections, bool Paused, bool Disabled)
{
    /// <summary>The name of the console's own database: fixed in PgBouncer.</summary>
    public const string ConsoleName = "pgbouncer";

    /// <summary>True for the console's own, which leads nowhere and can be neither paused nor disabled.</summary>
    public bool IsConsole => Name == ConsoleName;
}

/// <summary>A row of SHOW SERVERS.</summary>
/// <param name="Database">The pooler's database it belongs to.</param>
/// <param name="Address">IP address of the server; "unix" for a socket.</param>
/// <param name="Port">Its port.</param>
/// <param name="InUse">
/// True while clients wait for it: one is linked to it, or it is being connected to, of which there is only one at a time.
/// </param>
/// <param name="Client">The client that it works for, as the pooler calls it; empty for none.</param>
internal sealed record PoolerServer(string Database, string Address, int Port, bool InUse, string Client = "");

/// <summary>What a pooler is doing, as counts, and how it is set up.</summary>
/// <param name="ClientsActive">Clients linked to a server connection or idle.</param>
/// <param name="ClientsWaiting">Clients that wait for a server connection.</param>
/// <param name="ServersActive">Server connections linked to a client.</param>
/// <param name="DefaultPoolMode">The pooler's own pool_mode.</param>
/// <param name="Version">PgBouncer's version, for example 1.18.0.</param>
internal sealed record PoolerCounts(int ClientsActive, int ClientsWaiting, int ServersActive, string DefaultPoolMode, string Version)
{
    /// <summary>What SHOW CONFIG says besides.</summary>
    public PoolerSettings? Settings { get; init; }

    /// <summary>The pool modes in force for the clients there are: a user's own comes before that of the database.</summary>
    public IReadOnlyList<string> PoolModes { get; init; } = [];
}

/// <summary>
/// A PgBouncer as a new connection to its console finds it: what is asked over an old one may be true for that one alone.
/// </summary>
/// <param name="Databases">SHOW DATABASES.</param>
/// <param name="Counts">SHOW POOLS and SHOW CONFIG.</param>
internal sealed record PoolerSight(IReadOnlyList<PoolerDatabase> Databases, PoolerCounts Counts)
{
    /// <summary>One that ends and does not say more.</summary>
    public static readonly PoolerSight Ending = new([], new PoolerCounts(0, 0, 0, "", "")) { IsEnding = true };

    /// <summary>
    /// True when everything is paused by one PAUSE without a name, which SHOW DATABASES does not show. PgBouncer before 1.19 does not tell.
    /// </summary>
    public bool IsPaused { get; init; }

    /// <summary>True when it shuts down and only waits for its last clients: what is paused then cannot be resumed any more.</summary>
    public bool IsEnding { get; init; }

    /// <summary>
    /// True when other processes may have the same port (so_reuseport), and what is said here reaches whichever the system chooses.
    /// </summary>
    public bool SharesPort { get; init; }

    /// <summary>How many connections to the server it may open.</summary>
    public int MostServers { get; init; }

    /// <summary>The databases from which a client replicates, which keeps its connection to the server through every pause.</summary>
    public IReadOnlyList<string> Replicating { get; init; } = [];
}
