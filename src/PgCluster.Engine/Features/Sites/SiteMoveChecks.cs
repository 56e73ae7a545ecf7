using PgCluster.Engine.Operations;
using static System.FormattableString;

namespace PgCluster.Engine.Features.Sites;

/// <summary>The checks that a failover to the remote site adds to those of every failover.</summary>
internal static class SiteMoveChecks
{
    public static IEnumerable<PreflightCheck> Run(ClusterView view, FailoverRequest request, string? target, bool forced)
    {
        if (view.Nodes.FirstOrDefault(node => node.Name == target) is not { Node.IsRemote: true } next || next.Node.Site != request.Site)
        {
            yield break;
        }

        yield return Standbys(view, next, request.Force);
        if (forced)
        {
            foreach (var older in StoreChecks.FindOlderStores(view))
            {
                yield return older;
            }

            yield return new("SiteLoss", CheckStatus.Warning,
                (view.LastLeader, next.Postgres) is ({ Lsn: { } written } last, { Lsn: { } received } own) && own.Timeline == last.Timeline
                    ? Invariant($"{target} lacks {received.BytesBehind(written)} bytes of the WAL that {last.Node} recorded in etcd, ")
                        + "and may lack later commits"
                    : $"{target} is not on the last leader's timeline, so the loss is unknown",
                $"run Get-PgLostWrite when the site {view.ActiveSite} has returned");
        }
    }

    /// <summary>Null unless the requested target is not at the requested site, which by default is the active one.</summary>
    public static PreflightCheck? CheckTarget(ClusterView view, FailoverRequest request) =>
        view.Nodes.FirstOrDefault(node => node.Name == request.Target)?.Node is { } target && !CandidateRule.IsAt(request.Site, target)
            ? new("Target", CheckStatus.Failed, $"{target.Name} is at the site {target.Site}, which -Site does not name",
                $"use -Site {target.Site}, or choose another -Target", Reason.TargetNotEligible)
            : null;

    private static PreflightCheck Standbys(ClusterView view, NodeObservation target, bool isAccepted)
    {
        var needed = view.SynchronousMode == SynchronousMode.Performance ? 0 : view.SynchronousStandbys;
        var count = view.Nodes.Count(node => node.Name != target.Name && node.AcceptsConnections
            && node.Node is { IsRemote: true, NoFailover: false, NoSync: false, ReplicateFrom: [], Suspended: null });
        var evidence = Invariant($"at the site {target.Node.Site}, {target.Name} would have {count} synchronous standbys of {needed}");
        var blocks = view.SynchronousMode == SynchronousMode.Protection;
        return count >= needed
            ? new("TargetSite", CheckStatus.Passed, evidence)
            : new("TargetSite", blocks && !isAccepted ? CheckStatus.Failed : CheckStatus.Warning,
                $"{evidence}, so commits could {(blocks ? "block or " : "")}be less durable",
                "start or add a node at that site first", Reason.TargetNotEligible);
    }
}
