namespace PgCluster.Engine.Configuration;

/// <summary>The requested number of nodes in each replication role, and how often the leader adjusts the roles.</summary>
internal sealed record RolesConfig
{
    /// <summary>The requested number of synchronous candidates, including the primary.</summary>
    public int Voters { get; init; } = 3;

    /// <summary>The requested number of additional, asynchronous standbys.</summary>
    public int Standbys { get; init; } = 3;

    /// <summary>The interval between adjustments. A change of membership or health triggers one at once.</summary>
    public TimeSpan AdjustmentInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>A program with its arguments that the leader runs after every adjustment; empty for none.</summary>
    public ConfigList<string> Hook { get; init; } = [];

    /// <summary>The time after which the hook is killed.</summary>
    public TimeSpan HookTimeout { get; init; } = TimeSpan.FromSeconds(10);
}
