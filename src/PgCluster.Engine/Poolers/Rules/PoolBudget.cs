using PgCluster.Engine.Access;

namespace PgCluster.Engine.Poolers;

/// <summary>Divides the server's connection slots among the poolers and the databases.</summary>
internal static class PoolBudget
{
    // The rest is for the agents, for operators and for direct clients.
    private const double PooledShare = 0.85;

    // A smaller pool lets a few long transactions block all clients. The check PoolSize warns if this minimum exceeds the slots.
    private const int Minimum = 5;

    /// <summary>max_db_connections of each pooler.</summary>
    public static int PerDatabase(ServerLogins server, int poolers) =>
        Math.Max(Minimum, (int)(server.Connections * PooledShare) / Math.Max(1, poolers) / Math.Max(1, server.Databases));
}
