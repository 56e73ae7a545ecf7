using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Sites;

/// <summary>The place of etcd in a cluster with two sites, and its replacement if there is no witness.</summary>
internal sealed class SiteStoreFeature : Feature
{
    public override IEnumerable<QuietCheck> FindQuietChecks(CheckupFacts facts) => QuietCheck.Named(StoreChecks.Epoch);

    /// <summary>Gives an agent its port. Call it before the agent runs.</summary>
    public static void Attach(AgentLoop agent, ISiteHost host) => agent.Duties.OfType<StoreDuty>().SingleOrDefault()?.Attach(host);

    public override NodeDuty? CreateDuty(DutyParts parts) => parts.Node.Config.StoreSite is null
        ? null
        : new StoreDuty(parts.Node, parts.Etcd, parts.Local, parts.Control, parts.Lease, parts.Others.Peers, parts.StepDown);

    public override IEnumerable<PreflightCheck> Check(CheckupFacts facts) =>
        StoreChecks.FindOlderStores(facts.View).Prepend(StoreChecks.FindNewerStore(facts.View))
            .Append(facts.Config.HasSites ? StoreChecks.CheckPlacement(facts) : null).OfType<PreflightCheck>();

    public override IEnumerable<PreflightCheck> FindObstacles(ClusterView view, string kind, IReadOnlyList<string> nodes) =>
        (StoreChecks.FindNewerStore(view) ?? StoreChecks.FindLostSite(view) ?? SilentSiteCheck.Find(view, kind)) is { } obstacle
            ? [obstacle]
            : [];
}
