using PgCluster.Engine.Features.Backups;
using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Oracles;

/// <summary>
/// Holds in every state: at most one server accepts writes, and not while another node has the lease or after its own lease was ended.
/// </summary>
internal sealed class SingleWriter(SimulatedCluster cluster)
{
    private readonly Node[] _nodes = [.. cluster.Nodes];

    // The servers without an armed watchdog that an operator has declared stopped, with a forced failover or a restore.
    private OperationDecision? _decision;
    private RestoreRecord? _restore;

    public void Verify()
    {
        NoteWaiver();
        Node? writer = null;
        foreach (var node in _nodes)
        {
            if (node.Server.AcceptsWrites && !node.Guard.HasMissedDeadline && !cluster.Ledger.Waived.Contains(node.Server.Postmaster)
                && !cluster.Ledger.Abandoned.Contains(node.Server))
            {
                if (writer is not null)
                {
                    cluster.World.Fail($"{Violation.TwoWriters}: {writer.Name} and {node.Name} accept writes");
                }

                writer = node;
            }
        }

        if (writer is null || writer.Server == cluster.Ledger.Intruder)
        {
            return;
        }

        if (cluster.Records.Leader is { } leader && leader != writer.Name)
        {
            cluster.World.Fail($"{Violation.UnfencedPrimary}: {writer.Name} accepts writes while {leader} holds the leader lease");
        }
        else if (cluster.Records.Deposed == writer.Name && writer.Server.Postmaster != cluster.ManuallyStarted)
        {
            cluster.World.Fail($"{Violation.UnfencedPrimary}: {writer.Name} accepts writes after its lease was released or revoked");
        }
    }

    private void NoteWaiver()
    {
        if (!ReferenceEquals(_restore, cluster.Records.Restore) && (_restore = cluster.Records.Restore) is not null
            && cluster.Records.Leader is null && cluster.LastLeader is { MayStillRun: true } unreachable)
        {
            cluster.Ledger.Waived.Add(cluster[unreachable.Node].Server.Postmaster);
        }

        if (!ReferenceEquals(_decision, cluster.Records.Decision)
            && (_decision = cluster.Records.Decision) is { State: DecisionState.Promoted, Id: var id }
            && cluster.Operator.Forced.TryGetValue(id, out var forced))
        {
            cluster.Ledger.IsLossAccepted |= forced.AllowDataLoss;
            if (cluster.Records.Predecessor is ({ MayStillRun: true } old, _))
            {
                cluster.Ledger.Waived.Add(cluster[old.Node].Server.Postmaster);
            }
        }
    }
}
