using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Settings;

/// <summary>PostgreSQL's settings, pg_hba.conf and pg_ident.conf, managed for the whole cluster.</summary>
internal sealed class SettingsFeature : Feature
{
    public override IEnumerable<(string Name, string[] Consequences)> Causes => [("ConfigurationFiles", ["ClusterSettings"])];

    public override NodeDuty CreateDuty(DutyParts parts)
    {
        var limits = new LimitRestart(parts.Node, parts.Etcd, parts.Local, parts.Control, parts.Lease, parts.Election, parts.Start);
        return new SettingsLoop(parts.Node, parts.Etcd, parts.Local, limits);
    }

    public override IEnumerable<PreflightCheck> Check(CheckupFacts facts) => SettingsChecks.Checkup(facts.View);

    public override async Task<IEnumerable<PreflightCheck>> CheckAsync(ClusterScope cluster, ClusterView view, CancellationToken token) =>
        await AccessBypassCheckup.RunAsync(cluster, view, token);

    public override string? ObjectToPromotion(NodeObservation standby, NodeObservation? primary) =>
        standby.Settings?.Error is { } outdated && primary?.Settings is { Error: null }
            ? $"does not have the cluster's settings and pg_hba.conf: {outdated}"
            : null;
}

internal static class SettingsExtensions
{
    extension(NodeObservation node)
    {
        public SettingsStatus? Settings => node.Report?.Settings;
    }

    extension(AgentLoop agent)
    {
        public ISettingsAgent Settings => agent.Duties.OfType<SettingsLoop>().Single().Commands;
    }
}
