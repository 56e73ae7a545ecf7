using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

internal static class Documents
{
    /// <summary>The configuration of New-PgCluster for pg1 at 10.0.0.1, and so on.</summary>
    public static ConfigDocument Of(int nodes, string folder = HostTexts.Folder)
    {
        PlannedNode[] planned = [.. Enumerable.Range(1, nodes).Select(n => new PlannedNode($"pg{n}", $"10.0.0.{n}", 5432, "/data", null))];
        return new(new ClusterBlueprint("shop", "shop", 15, ["10.0.0.0/24"], planned, IsAdopted: false).ToToml(), $"{folder}/cluster.toml");
    }
}
