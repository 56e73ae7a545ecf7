namespace PgCluster.Engine.Operations;

/// <summary>Warns of servers that are newer than the tested versions of PostgreSQL.</summary>
internal static class VersionChecks
{
    public static IEnumerable<PreflightCheck> Run(ClusterView view) => view.Nodes
        .GroupBy(n => PostgresVersions.Warning(PostgresVersions.MajorOf(n.Postgres?.ServerVersion)), n => n.Name)
        .Where(nodes => nodes.Key is not null)
        .Select(nodes => new PreflightCheck(
            "ServerVersion", CheckStatus.Warning, $"{string.Join(", ", nodes)}: {nodes.Key}", PostgresVersions.Remedy));
}
