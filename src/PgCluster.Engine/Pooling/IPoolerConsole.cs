namespace PgCluster.Engine.Pooling;

/// <summary>
/// The admin console of one PgBouncer. Every call is bounded by its token; errors are <see cref="PgClusterException"/> with
/// <see cref="Reason.PoolerUnreachable"/>, or <see cref="Reason.PauseTimeout"/> from a pause whose token ended.
/// </summary>
internal interface IPoolerConsole : IAsyncDisposable
{
    /// <summary>
    /// Connects what a pause needs, and tries it: a pause after it begins with its first command. Costs nothing when that is connected, and does nothing while a pause is being made.
    /// </summary>
    Task PreparePauseAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Pauses every database (except the console's own): new queries queue at once, the call returns when every server connection is released.
    /// Success when paused already. When the token ends first, the pause is lifted again before the exception is thrown.
    /// </summary>
    Task PauseAsync(CancellationToken cancellationToken);

    /// <summary>Resumes every database and lifts a global pause, whoever made them. Success when nothing was paused.</summary>
    Task ResumeAsync(CancellationToken cancellationToken);

    /// <summary>Ends a pause of ours or of a predecessor, and leaves a global one alone that somebody else has made.</summary>
    Task EndPauseAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Reads the configuration file again, and gives what PgBouncer says of one that it could not read to its end; null for no word. It says nothing of that before 1.25, and what stands above a mistake is in force all
    /// the same: confirm with <see cref="ShowDatabasesAsync"/>.
    /// </summary>
    Task<string?> ReloadAsync(CancellationToken cancellationToken);

    /// <summary>SHOW DATABASES, by column name.</summary>
    Task<IReadOnlyList<PoolerDatabase>> ShowDatabasesAsync(CancellationToken cancellationToken);

    /// <summary>SHOW CONFIG and the version.</summary>
    Task<PoolerSetup> ShowConfigAsync(CancellationToken cancellationToken);

    /// <summary>SHOW SERVERS: the pooler's connections to servers.</summary>
    Task<IReadOnlyList<PoolerServer>> ShowServersAsync(CancellationToken cancellationToken);

    /// <summary>Ends the clients that these connections work for, and nobody else, from PgBouncer 1.24 on; returns the connections that are left.</summary>
    Task<IReadOnlyList<PoolerServer>> KillClientsAsync(IReadOnlyList<PoolerServer> servers, CancellationToken cancellationToken);

    /// <summary>
    /// Drops every client and every server connection of these databases at once (KILL), whatever they are doing; new clients are served as soon as that is done.
    /// Refused for a database that is paused.
    /// </summary>
    Task KillAsync(IReadOnlyCollection<string> databases, CancellationToken cancellationToken);

    /// <summary>Looks at everything over a new connection.</summary>
    Task<PoolerSight> LookAsync(CancellationToken cancellationToken);
}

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
/// <param name="InUse">True while clients wait for it: one is linked to it, or it is being connected to, of which there is only one at a time.</param>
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
