using PgCluster.Client;
using PgCluster.Cmdlets;
using PgCluster.Hosts;

namespace PgCluster.Commands;

/// <summary>The part of <c>Invoke-PgFailover -Site</c> that gives etcd to that site, in a cluster without a witness.</summary>
internal sealed class SiteStoreMove(CmdletPipeline pipeline, RunspaceSessions sessions, SiteStore store, FailoverRequest request)
{
    private HostRequest Hosts => new(store.Folder, HostPackages.Choose(null), request.Why, request.Actor);

    public async Task ReplaceAsync(CancellationToken cancellationToken)
    {
        var replacement = new SiteReplacement(Hosts, request with { Site = store.Site }, TimeProvider.System);
        var prompt = await HostPrompt.PlanAsync(
            pipeline, sessions, replacement, $"Force etcd and the primary to the site {store.Site} of", true, report => report,
            cancellationToken);
        await prompt.RunAsync(cancellationToken);
    }

    /// <summary>Moves the members online, if the primary is at the site. Without a new question, it applies no other change.</summary>
    /// <param name="isConfirmed">True if the operator has just confirmed the failover, whose report is the result.</param>
    public async Task FollowAsync(ClusterConnection cluster, bool isConfirmed, CancellationToken cancellationToken)
    {
        if (((isConfirmed || !store.CanFollow) && !store.MustFollow)
            || (await cluster.GetClusterAsync(cancellationToken)).ActiveSite != store.Site)
        {
            return;
        }

        if (!store.CanFollow)
        {
            pipeline.Warning("the primary depends on the link until etcd has moved too; run Repair-PgCluster with the cluster directory");
            return;
        }

        var repair = new StoreRepair(Hosts, TimeProvider.System);
        var prompt = await HostPrompt.PlanAsync(
            pipeline, sessions, repair, $"Move etcd to the site {store.Site} of", false, report => isConfirmed ? null : report,
            cancellationToken);
        var refusal = ((IOperation)repair).Plan.Refusal;
        if ((refusal is not null && store.MustFollow) || (isConfirmed && repair.UpdatesHosts))
        {
            var why = refusal?.Message ?? "the hosts differ from the cluster directory";
            pipeline.Warning($"the members of etcd were not moved; run Repair-PgCluster: {why}");
        }
        else if (refusal is null && (repair.MovesMembers || repair.UpdatesHosts))
        {
            await (isConfirmed ? prompt.CarryOutAsync(cancellationToken) : prompt.RunAsync(cancellationToken));
        }
    }
}
