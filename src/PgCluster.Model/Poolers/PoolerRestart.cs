namespace PgCluster;

/// <summary>The result of a PgBouncer restart that keeps serving clients, or the prediction of a dry run.</summary>
public sealed record PoolerRestart
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The pooler's name.</summary>
    public required string Pooler { get; init; }

    /// <summary>The executable to start: the file that is now at the old process's path.</summary>
    public string Program { get; init; } = "";

    /// <summary>
    /// False for an online restart (-R), in which the new process inherits the connections. True for a rolling restart (PgBouncer 1.26 and
    /// later), in which clients first move to the other processes on the port.
    /// </summary>
    public bool Rolling { get; init; }

    /// <summary>The id of the old process.</summary>
    public int OldPid { get; init; }

    /// <summary>The id of the new process; 0 in a dry run.</summary>
    public int NewPid { get; init; }

    /// <summary>PgBouncer's version before the restart.</summary>
    public string OldVersion { get; init; } = "";

    /// <summary>PgBouncer's version after the restart; empty in a dry run.</summary>
    public string NewVersion { get; init; } = "";

    /// <summary>The number of clients before the restart.</summary>
    public int Clients { get; init; }

    /// <summary>
    /// The number of <see cref="Clients"/> that the new process inherited. It excludes <see cref="Dropped"/> and clients that disconnected
    /// meanwhile.
    /// </summary>
    public int ClientsKept { get; init; }

    /// <summary>The number of server connections before the restart.</summary>
    public int Servers { get; init; }

    /// <summary>The number of <see cref="Servers"/> that the new process inherited.</summary>
    public int ServersKept { get; init; }

    /// <summary>
    /// The number of clients that cannot be transferred, because they use TLS or are in a transaction on a TLS server connection. In a
    /// rolling restart, the clients that did not disconnect in time.
    /// </summary>
    public int Dropped { get; init; }

    /// <summary>
    /// The number of clients with named prepared statements (PgBouncer 1.21 or later). The statements are not transferred, so their next
    /// use fails.
    /// </summary>
    public int LosePrepared { get; init; }

    /// <summary>
    /// The settings and databases that differ in the new process, as "name: before -> now". The cause is a changed file, or a change that
    /// was applied only on the admin console.
    /// </summary>
    public IReadOnlyList<string> Changes { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>Milliseconds from the start of the new process to its first response. Clients wait for a part of this time.</summary>
    public double ElapsedMs { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"restart of {Pooler}";
}
