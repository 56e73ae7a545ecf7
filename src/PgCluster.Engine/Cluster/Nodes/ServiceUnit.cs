namespace PgCluster.Engine.Cluster;

/// <summary>Which systemd unit a process belongs to, by its <c>/proc/PID/cgroup</c>.</summary>
internal static class ServiceUnit
{
    /// <summary>
    /// The unit that keeps a server, where the agent runs in another one: systemd takes the server's end for the unit's, and what it runs
    /// then meets the server that the agent has started since. Null when there is none.
    /// </summary>
    /// <param name="server">The postmaster's cgroups; null when they cannot be read.</param>
    /// <param name="agent">The agent's.</param>
    public static string? OfAnother(string? server, string? agent) => Of(server) is { } unit && unit != Of(agent) ? unit : null;

    private static string? Of(string? cgroups) => (cgroups ?? "").Split('\n')
        .Select(line => line.Split(':', 3)).Where(parts => parts is [_, "" or "name=systemd", _])
        .Select(parts => parts[2].Split('/').LastOrDefault(s => s.EndsWith(".service", StringComparison.Ordinal)))
        .FirstOrDefault(unit => unit is not null);
}
