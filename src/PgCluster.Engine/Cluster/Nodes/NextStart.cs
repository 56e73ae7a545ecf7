namespace PgCluster.Engine.Cluster;

/// <summary>What will happen when the running server is started the next time, by its agent or at a boot.</summary>
/// <param name="Obstacles">Why the agent could not start this server.</param>
/// <param name="Differences">What would be different in the server that the agent starts.</param>
/// <param name="Unread">Why the start could not be tried; null when it was.</param>
/// <param name="Units">The systemd units that concern the server; null where there are none.</param>
internal sealed record NextStart(IReadOnlyList<string> Obstacles, IReadOnlyList<string> Differences, string? Unread, HostUnits? Units)
{
    /// <summary>Removes the obstacles that these settings cause. Such an obstacle names its setting in parentheses.</summary>
    public NextStart Without(IEnumerable<string> settings) => this with
    {
        Obstacles = [.. Obstacles.Where(obstacle => !settings.Any(name => obstacle.Contains($"({name})", StringComparison.Ordinal)))],
    };
}

/// <summary>The systemd units that start or stop a node's agent and server.</summary>
internal sealed record HostUnits
{
    /// <summary>Why systemd could not be asked; null when it answered.</summary>
    public string? Unread { get; init; }

    /// <summary>The agent's unit; null when the agent runs outside of one.</summary>
    public SystemdUnit? Agent { get; init; }

    /// <summary>The unit that started the running server, unless that is the agent's.</summary>
    public SystemdUnit? Keeper { get; init; }

    /// <summary>postgresql@VERSION-NAME.service of the Debian cluster with this data directory; null when there is none.</summary>
    public SystemdUnit? Debian { get; init; }

    /// <summary>The value in that cluster's start.conf.</summary>
    public string? StartMode { get; init; }

    /// <summary>The old major version whose package would delete the upgraded data when it is purged; null for none.</summary>
    public string? DroppedWithVersion { get; init; }

    /// <summary>Other units that are known to start this data directory.</summary>
    public IReadOnlyList<SystemdUnit>? Others { get; init; }
}

/// <summary>A unit, as systemctl show describes it.</summary>
/// <param name="Enabled">True when it is started at boot.</param>
/// <param name="Masked">True when it cannot be started.</param>
/// <param name="ActsOnExit">True when systemd runs a stop command, or starts the unit again, after its main process has ended.</param>
internal sealed record SystemdUnit(string Name, bool Enabled, bool Masked, bool ActsOnExit);
