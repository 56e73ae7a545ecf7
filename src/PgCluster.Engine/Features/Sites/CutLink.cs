namespace PgCluster.Engine.Features.Sites;

/// <summary>Decides whether the leader reaches the remote site.</summary>
internal static class CutLink
{
    /// <summary>The remote site if neither an agent nor a server there has answered the leader's last probes; otherwise null.</summary>
    public static string? FindSite(ClusterConfig config, HealthReport leader) =>
        config.Nodes.Where(node => config.AreApart(node.Name, leader.Observer)).ToList() is [var first, ..] remote
        && remote.TrueForAll(node => leader.Votes.Any(vote => vote.Node == node.Name && vote is { Agent: false, Postgres: false }))
            ? first.Site
            : null;

    /// <summary>The addresses of the agents and pooler controllers at a site.</summary>
    public static IEnumerable<string> DaemonsAt(ClusterConfig config, string site) =>
        config.Nodes.Where(node => node.Site == site).Select(node => $"{node.Agent}")
            .Concat(config.Poolers.Where(pooler => config.SiteOf(pooler) == site).Select(pooler => $"{pooler.Keeper}"));
}
