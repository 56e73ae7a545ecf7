using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>
/// The admin console of one PgBouncer. Every call is bounded by its token; errors are <see cref="PgClusterException"/> with
/// <see cref="Reason.PoolerUnreachable"/>, or <see cref="Reason.PauseTimeout"/> from a pause whose token ended.
/// </summary>
internal interface IPoolerConsole : IAsyncDisposable
{
    /// <summary>
    /// Connects what a pause needs, and tries it: a pause after it begins with its first command. Costs nothing when that is connected, and
    /// does nothing while a pause is being made.
    /// </summary>
    Task PreparePauseAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Pauses every database (except the console's own): new queries queue at once, the call returns when every server connection is
    /// released. Success when paused already. When the token ends first, the pause is lifted again before the exception is thrown.
    /// </summary>
    Task PauseAsync(CancellationToken cancellationToken);

    /// <summary>Resumes every database and lifts a global pause, whoever made them. Success when nothing was paused.</summary>
    Task ResumeAsync(CancellationToken cancellationToken);

    /// <summary>Ends a pause of ours or of a predecessor, and leaves a global one alone that somebody else has made.</summary>
    Task EndPauseAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Reads the configuration file again, and gives what PgBouncer says of one that it could not read to its end; null for no word. It
    /// says nothing of that before 1.25, and what stands above a mistake is in force all the same: confirm with
    /// <see cref="ShowDatabasesAsync"/>.
    /// </summary>
    Task<string?> ReloadAsync(CancellationToken cancellationToken);

    /// <summary>SHOW DATABASES, by column name.</summary>
    Task<IReadOnlyList<PoolerDatabase>> ShowDatabasesAsync(CancellationToken cancellationToken);

    /// <summary>SHOW CONFIG and the version.</summary>
    Task<PoolerSetup> ShowConfigAsync(CancellationToken cancellationToken);

    /// <summary>SHOW SERVERS: the pooler's connections to servers.</summary>
    Task<IReadOnlyList<PoolerServer>> ShowServersAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Ends the clients that these connections work for, and nobody else, from PgBouncer 1.24 on; returns the connections that are left.
    /// </summary>
    Task<IReadOnlyList<PoolerServer>> KillClientsAsync(IReadOnlyList<PoolerServer> servers, CancellationToken cancellationToken);

    /// <summary>
    /// Drops every client and every server connection of these databases at once (KILL), whatever they are doing; new clients are served as
    /// soon as that is done. Refused for a database that is paused.
    /// </summary>
    Task KillAsync(IReadOnlyCollection<string> databases, CancellationToken cancellationToken);

    /// <summary>Looks at everything over a new connection.</summary>
    Task<PoolerSight> LookAsync(CancellationToken cancellationToken);
}
