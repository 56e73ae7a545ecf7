namespace PgCluster;

/// <summary>A playground with its files, addresses and processes.</summary>
public sealed record PlaygroundInfo
{
    /// <summary>The name of the playground and of its cluster.</summary>
    public required string Name { get; init; }

    /// <summary>The cluster manager.</summary>
    public ClusterManager Manager { get; init; }

    /// <summary>The directory that contains all of the playground's files.</summary>
    public required string Path { get; init; }

    /// <summary>The cluster's configuration file.</summary>
    public required string ConfigFile { get; init; }

    /// <summary>The libpq URI of the application's pooler, with the password of the SQL role app.</summary>
    public required string ClientUri { get; init; }

    /// <summary>The libpq password file for all SQL roles, to be used as PGPASSFILE.</summary>
    public string PasswordFile { get; init; } = "";

    /// <summary>etcd's client endpoints.</summary>
    public required IReadOnlyList<string> EtcdEndpoints { get; init => field = ValueList.Of(value); }

    /// <summary>The PostgreSQL servers.</summary>
    public required IReadOnlyList<PlaygroundServer> Servers { get; init => field = ValueList.Of(value); }

    /// <summary>The poolers: one for each node, and one for the application.</summary>
    public required IReadOnlyList<PlaygroundPooler> Poolers { get; init => field = ValueList.Of(value); }

    /// <summary>All processes of the playground.</summary>
    public required IReadOnlyList<PlaygroundProcess> Processes { get; init => field = ValueList.Of(value); }

    /// <summary>True when every process is running.</summary>
    public bool Running { get; init; }

    /// <inheritdoc/>
    public override string ToString() => Name;
}

/// <summary>A PostgreSQL server of a playground.</summary>
/// <param name="Name">The node's name.</param>
/// <param name="Uri">The libpq URI for a direct connection, with the superuser's password.</param>
/// <param name="Pid">The postmaster's process id; 0 when it is not running.</param>
/// <param name="DataDirectory">The data directory. With Pacemaker, this is the path on the simulated host.</param>
/// <param name="Agent">The agent's address as host:port.</param>
/// <param name="Http">The base URL of the agent's HTTP endpoints.</param>
public sealed record PlaygroundServer(string Name, string Uri, int Pid, string DataDirectory, string Agent, string Http)
{
    /// <inheritdoc/>
    public override string ToString() => Name;
}

/// <summary>A PgBouncer of a playground.</summary>
/// <param name="Name">The pooler's name.</param>
/// <param name="Uri">The libpq URI for clients.</param>
/// <param name="Pid">Process id; 0 when it does not run.</param>
/// <param name="ConfigFile">The generated ini file.</param>
public sealed record PlaygroundPooler(string Name, string Uri, int Pid, string ConfigFile)
{
    /// <inheritdoc/>
    public override string ToString() => Name;
}

/// <summary>A process of a playground.</summary>
/// <param name="Name">The process's name, for example agent-pg01.</param>
/// <param name="Pid">Process id; 0 when it does not run.</param>
/// <param name="LogFile">The process's log file.</param>
public sealed record PlaygroundProcess(string Name, int Pid, string LogFile)
{
    /// <inheritdoc/>
    public override string ToString() => Name;
}
