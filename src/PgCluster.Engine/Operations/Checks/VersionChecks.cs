namespace PgCluster.Engine.Operations;

/// <summary>Warns of servers that are newer than the tested versions of PostgreSQL.</summary>
internal static class VersionChecks
{
    public static IEnumerable<PreflightCheck> Run(ClusterView view) => view.Nodes
        .GroupBy(n => PostgresVersions.Warning(PostgresVersions.MajorOf(n.Postgres?.ServerVersion)), n => n.Name)
        .Where(nodes => nodes.Key is not null)
        .Select(nodes => new PreflightCheck(
            "ServerVersion", CheckStatus.Warning, $"{string.Join(", ", nodes)}: {nodes.Key}", PostgresVersions.Remedy));

    /// <summary>A failed check for each agent of the first release, which ignores the records of later features.</summary>
    /// <param name="feature">What such an agent cannot do, as a verb phrase.</param>
    public static IEnumerable<PreflightCheck> CurrentAgents(IEnumerable<(string Node, string? Version)> agents, string feature) => agents
        .Where(agent => agent.Version?.StartsWith("0.1.0", StringComparison.Ordinal) == true)
        .Select(agent => new PreflightCheck("AgentVersions", CheckStatus.Failed,
            $"the agent of {agent.Node} runs version {agent.Version}, which cannot {feature}", "upgrade it with Update-PgDaemon",
            Reason.NotSupportedHere));
}
