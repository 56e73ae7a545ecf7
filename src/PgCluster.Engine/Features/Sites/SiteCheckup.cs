using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Sites;

/// <summary>Checks that the remote site receives the WAL, and that every agent knows its site.</summary>
internal static class SiteCheckup
{
    public static IEnumerable<PreflightCheck> Run(CheckupFacts facts) =>
    [
        .. (StoreChecks.FindLostSite(facts.View) ?? CheckLink(facts.View)) is { } link ? [link] : (PreflightCheck[])[],
        .. from node in facts.View.Nodes
           let known = node.Report?.Site?.Name ?? SiteConfig.Main
           where node.Report is not null && (known != node.Node.Site || (facts.Config.HasSites && node.Report.Site is null))
           select new PreflightCheck(
               "NodeSite", CheckStatus.Failed, $"the agent of {node.Name} does not know that it is at the site {node.Node.Site}",
               "run Update-PgCluster, so that all agents have this version and configuration", Reason.InvalidConfiguration),
        .. FindUnknownSites(facts.Config),
    ];

    public static IEnumerable<PreflightCheck> FindUnknownSites(ClusterConfig config) => config.Sites.Select(site => site.Name)
        .Concat(config.Witnesses.Select(witness => witness.Site)).Concat(config.Poolers.Select(pooler => pooler.Site))
        .Except([.. config.SiteNames, ""]).Select(site => new PreflightCheck(
            "NodeSite", CheckStatus.Warning, $"the configuration names the site {site}, which has no node", "check its spelling"));

    /// <summary>Null without a remote site.</summary>
    public static PreflightCheck? CheckLink(ClusterView view)
    {
        var (site, nodes) = (view.RemoteSite, view.Nodes.ToLookup(node => node.Node.IsRemote));
        var remedy = $"check the link between the sites, and the hosts at {site}; they catch up automatically";
        return view.Primary?.Report?.Site?.Link switch
        {
            _ when site is null => null,
            _ when !nodes[false].Any(node => node.Answers) => Failed(
                nodes[false], $"no agent of the active site {view.ActiveSite} responds",
                $"if that site is lost, run Invoke-PgFailover -Site {site} -Force -AllowDataLoss"),
            null when !nodes[false].Any(node => node.IsRunningPrimary)
                && nodes[false].Select(node => node.Report?.Site?.AwaitedSite).OfType<string>().FirstOrDefault() is { } silent => Failed(
                view.Nodes, $"no node is elected, because too few agents of the site {silent} respond, and it may have the primary",
                $"restore the link; if no move to {silent} was forced, run Invoke-PgFailover -Force"),
            null => new("Site", CheckStatus.Warning, $"no leader reports the lag of the site {site}", "check the primary first"),
            { IsReceiving: false } link => Failed(nodes[true], link.ToString(), remedy),
            var link when !nodes[true].Any(node => node.Answers) =>
                Failed(nodes[true], $"no agent of the site {site} responds, and it is {link.DescribeLag()}", remedy),
            var link => new("Site", CheckStatus.Passed, link.ToString()),
        };

        static PreflightCheck Failed(IEnumerable<NodeObservation> affected, string evidence, string remedy) =>
            new("Site", CheckStatus.Failed, evidence, remedy, Reason.AgentUnreachable) { Objects = [.. affected.Select(n => n.Name)] };
    }
}
