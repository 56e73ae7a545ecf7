namespace PgCluster.Engine.Cluster;

/// <summary>A row of SHOW DATABASES.</summary>
/// <param name="Name">The database name that clients connect to.</param>
/// <param name="Host">The server's host; null for the admin console.</param>
/// <param name="Port">The server's TCP port.</param>
/// <param name="Database">The database on the server.</param>
/// <param name="PoolMode">session, transaction or statement; null for the pooler's default.</param>
/// <param name="CurrentConnections">The number of open server connections.</param>
/// <param name="Paused">True when this database is paused.</param>
/// <param name="Disabled">True when new connections are refused.</param>
internal sealed record PoolerDatabase(
    string Name, string? Host, int Port, string Database, string? PoolMode, int CurrentConnections, bool Paused, bool Disabled)
{
    /// <summary>The name of the admin console's database, which is fixed in PgBouncer.</summary>
    public const string ConsoleName = "pgbouncer";

    /// <summary>True for the admin console, which points to no server and cannot be paused or disabled.</summary>
    public bool IsConsole => Name == ConsoleName;
}

/// <summary>A row of SHOW SERVERS.</summary>
/// <param name="Database">The pooler's database it belongs to.</param>
/// <param name="Address">IP address of the server; "unix" for a socket.</param>
/// <param name="Port">Its port.</param>
/// <param name="InUse">
/// True while clients depend on it: a client is linked to it, or it is being opened. PgBouncer opens one at a time.
/// </param>
/// <param name="Client">PgBouncer's id of the linked client; empty for none.</param>
internal sealed record PoolerServer(string Database, string Address, int Port, bool InUse, string Client = "");

/// <summary>A server connection that a client is using, and that a pause would therefore wait for.</summary>
/// <param name="Pid">The process id of its backend.</param>
/// <param name="IsSessionPooled">True if the client keeps the connection until it disconnects.</param>
internal sealed record BusyServer(int Pid, bool IsSessionPooled);

/// <summary>A client of a pooler that is using a server connection.</summary>
/// <param name="Pid">The process id of the backend.</param>
/// <param name="LocalPort">The pooler's port of the connection to that backend.</param>
internal sealed record LinkedClient(int Pid, int LocalPort, string Address, int Port);

/// <summary>A pooler's connection counts and configuration.</summary>
/// <param name="ClientsActive">Clients linked to a server connection or idle.</param>
/// <param name="ClientsWaiting">Clients that wait for a server connection.</param>
/// <param name="ServersActive">Server connections linked to a client.</param>
/// <param name="DefaultPoolMode">The pooler's own pool_mode.</param>
/// <param name="Version">PgBouncer's version, for example 1.18.0.</param>
internal sealed record PoolerCounts(int ClientsActive, int ClientsWaiting, int ServersActive, string DefaultPoolMode, string Version)
{
    /// <summary>Further settings from SHOW CONFIG.</summary>
    public PoolerSettings? Settings { get; init; }

    /// <summary>The effective pool modes of the current clients. A user's pool_mode overrides the database's.</summary>
    public IReadOnlyList<string> PoolModes { get; init; } = [];
}

/// <summary>
/// PgBouncer's state, read through a new admin console connection. An old connection may show a state that applies only to itself.
/// </summary>
/// <param name="Databases">SHOW DATABASES.</param>
/// <param name="Counts">SHOW POOLS and SHOW CONFIG.</param>
internal sealed record PoolerConsoleState(IReadOnlyList<PoolerDatabase> Databases, PoolerCounts Counts)
{
    /// <summary>The state of a PgBouncer that is shutting down and reports nothing else.</summary>
    public static readonly PoolerConsoleState Ending = new([], new PoolerCounts(0, 0, 0, "", "")) { IsEnding = true };

    /// <summary>
    /// True after a PAUSE of all databases, which SHOW DATABASES does not show. PgBouncer before 1.19 does not report it.
    /// </summary>
    public bool IsPaused { get; init; }

    /// <summary>True when PgBouncer is shutting down and waits for its last clients. A pause can then no longer be resumed.</summary>
    public bool IsEnding { get; init; }

    /// <inheritdoc cref="PoolerInfo.HasWildcard"/>
    public bool HasWildcard { get; init; }

    /// <summary>True when other processes may share the port (so_reuseport), so that a command may reach any one of them.</summary>
    public bool SharesPort { get; init; }

    /// <summary>The maximum number of server connections.</summary>
    public int MostServers { get; init; }

    /// <summary>The databases with a replication client, which keeps its server connection during a pause.</summary>
    public IReadOnlyList<string> Replicating { get; init; } = [];

    /// <summary>The read-only entries, which follow a standby.</summary>
    public IReadOnlyList<PoolerDatabase> Readers { get; init; } = [];
}
