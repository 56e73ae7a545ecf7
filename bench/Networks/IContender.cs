namespace PgCluster.Bench.Networks;

/// <summary>A cluster of three nodes, with TLS for its clients and one synchronous standby.</summary>
internal interface IContender
{
    string Name { get; }

    IReadOnlyList<string> Nodes { get; }

    string DataDirectory { get; }

    /// <summary>The password of the role app.</summary>
    string Password { get; }

    /// <summary>The connection strings of the clients: two names with three each. The first is for libpq.</summary>
    IReadOnlyList<Route> Routes { get; }

    Task CreateAsync();

    /// <summary>The primary if all standbys stream and the fastest failover is possible; otherwise null.</summary>
    Task<string?> FindHealthyPrimaryAsync();

    /// <summary>The node whose loss costs the clients most.</summary>
    Task<string> FindVictimAsync();

    Task FailOverAsync(string from, string to);
}

/// <param name="Name">The way of the clients to the primary. The slowest client of all routes with this name is reported.</param>
internal sealed record Route(string Name, ClientDriver Driver, string ConnectionString);
