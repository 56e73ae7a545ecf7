using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>A node as an election sees it.</summary>
/// <param name="FailureDomain">Rack, zone or site.</param>
/// <param name="Weight">Preference among equals.</param>
/// <param name="Vote">What its agent said it has, after it took the server off its upstream; null when it did not answer.</param>
/// <param name="Silence">Why there is no vote.</param>
/// <param name="Barred">What an administrator has against it, for example that it is marked no_failover; null when nothing.</param>
/// <param name="Healthy">The observers' verdict; null when there is none.</param>
internal sealed record ElectionNode(
    string Name, string FailureDomain, int Weight, PostgresStatus? Vote, string Silence = "", string? Barred = null, bool? Healthy = null);

/// <summary>Everything an election is decided by.</summary>
/// <param name="Nodes">Every node of the configuration.</param>
/// <param name="LastLeader">Who led last; null when nobody ever did.</param>
/// <param name="Synchronous">The synchronous policy the last leader ran under; null when none is recorded.</param>
/// <param name="MaxDataLoss">
/// Most bytes of WAL that the winner may lack where the configuration lets commits return without a standby.
/// </param>
internal sealed record ElectionSituation(
    IReadOnlyList<ElectionNode> Nodes, LastLeader? LastLeader, SynchronousPolicyRecord? Synchronous, long MaxDataLoss)
{
    /// <summary>synchronous.mode. It says whether commits that waited for no standby may be given up.</summary>
    public SynchronousMode Mode { get; init; }

    /// <summary>See <see cref="Engine.Rules.CommitQuorum.RecordsAreOutdated"/>.</summary>
    public bool RecordsAreOutdated { get; init; }
}

/// <summary>What an election came to.</summary>
/// <param name="Winner">The node that may take the leadership; null when nobody may.</param>
/// <param name="Candidates">Every node, the best first, with what speaks for or against it.</param>
/// <param name="Vouched">True when the winner is known to have every acknowledged commit.</param>
/// <param name="Evidence">Why, in words.</param>
internal sealed record ElectionVerdict(string? Winner, IReadOnlyList<CandidateVerdict> Candidates, bool Vouched, string Evidence)
{
    /// <summary>The standby from which the winner must first fetch WAL; null when it may be promoted as it is.</summary>
    public ElectionNode? Source { get; init; }
}
