using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// The admission rule: whether a node may acquire the leader lease, and so accept writes. The lease requires its result, which only
/// <see cref="Decide"/> creates. docs/contributing/architecture.md shows the rule as a table.
/// </summary>
internal sealed class LeaseAdmission
{
    private LeaseAdmission(LeaseRequest request, PgClusterException? refusal) => (Request, Refusal) = (request, refusal);

    public LeaseRequest Request { get; }

    /// <summary>The first condition that fails; null if the node is admitted.</summary>
    public PgClusterException? Refusal { get; }

    /// <summary>The conditions of the transaction that writes the leader key: the facts of the decision are unchanged.</summary>
    /// <exception cref="PgClusterException">The <see cref="Refusal"/>.</exception>
    public IReadOnlyList<StoreCondition> GetConditions()
    {
        var state = Request.State;
        StoreCondition?[] conditions =
        [
            Request.LeaderKeyHasExpired ? new StoreCondition.Absent(StoreKeys.Leader) : state.Unchanged(StoreKeys.Leader),
            state.Unchanged(StoreKeys.LastLeader), state.Unchanged(StoreKeys.Operation), state.Unchanged(StoreKeys.Synchronous),
            state.Unchanged(StoreKeys.Cluster),
            state.Unchanged(StoreKeys.Upgrade), Request.Claim == LeaseClaim.Election ? state.Unchanged(StoreKeys.LeaderHeartbeat) : null,
            Request.Operation?.HoldsLock,
        ];
        return Refusal is null ? [.. conditions.OfType<StoreCondition>()] : throw Refusal;
    }

    public static LeaseAdmission Decide(LeaseRequest r)
    {
        return new(
            r,
            Refuse(Reason.PlanStale, Mandate(r) ?? LeaseIsFree(r))
                ?? Refuse(Reason.TargetNotEligible, DataIsCurrent(r) ?? CanBeFenced(r) ?? r.CannotLead)
                ?? Refuse(Reason.OldPrimaryStillRunning, LastLeaderHasStopped(r))
                ?? Refuse(Reason.DataLossNotAllowed, IsWaived(r, Waiver.DataLoss) ? null : r.MissingWal));

        PgClusterException? Refuse(Reason reason, string? why) =>
            why is null ? null : new(reason, $"{r.Node} cannot acquire the leader lease: {why}") { Target = r.Node };
    }

    private static string? Mandate(LeaseRequest r) => (r.Claim, r.State.Operation) switch
    {
        _ when r.State.IsReleased => "the cluster was released",
        _ when r.State.Upgrade is { Hold: not null } => "a major upgrade has stopped the cluster",
        (LeaseClaim.Resumption, _) => SituationOf(r).IsSuperseded ? "another node has become the leader" : null,
        (LeaseClaim.Election, _) => r.State.IsSuspended ? "the cluster is in maintenance mode" : null,
        (_, { } current) when current.Id == r.Operation?.Id => current.State == DecisionState.Running && current.Target == r.Node
            ? null
            : $"operation {current.Id} has state {current.State} and target {current.Target}",
        _ => $"operation {r.Operation?.Id} is no longer the cluster's current operation",
    };

    private static string? LeaseIsFree(LeaseRequest r) => (r.Claim, r.State.Leader) switch
    {
        (LeaseClaim.Transfer, var leader) => leader?.YieldsTo == r.Operation?.Id ? null : "the leader has not stopped for this operation",
        (LeaseClaim.Election, _) when r.LeaderIsSilent => null,
        (_, { } leader) when leader.Node != r.Node => $"{leader.Node} still holds the leader lease",
        _ => null,
    };

    private static string? DataIsCurrent(LeaseRequest r) => SituationOf(r) switch
    {
        { IsForeign: true } => "its data directory belongs to another cluster",
        { IsReplaced: true } => "it has data from before the restore of the cluster",
        _ => r.Claim == LeaseClaim.Resumption || CommitQuorum.IsStandby(r.Server)
            ? null
            : $"it is not a running standby (role {r.Server.Role}, state {r.Server.State})",
    };

    private static string? CanBeFenced(LeaseRequest r) => r.IsSteppingDown ? "it is still stepping down" : r.WatchdogFault;

    private static string? LastLeaderHasStopped(LeaseRequest r) => (r.Claim, r.State.LastLeader) switch
    {
        (LeaseClaim.Transfer, _) or (_, null) => null,
        (_, var last) when last.Node == r.Node => null,

        // This server already accepts writes on a later timeline. Only its lease makes the last leader stop.
        (LeaseClaim.Resumption, var last) when r.Server.PostmasterPid != 0 || last.Left is not null => null,
        _ when r.LastLeaderSighting is { } sighting => sighting,
        (_, var last) when r.IsPromised => $"it has promised {last.Node} not to replace it (leader.failsafe)",
        (not LeaseClaim.Resumption, { MayStillRun: true } last) when !IsWaived(r, Waiver.UnprovenStop) =>
            $"{last.Node} may still be the primary, because its software watchdog was disarmed",
        _ => null,
    };

    private static bool IsWaived(LeaseRequest r, string waiver) => r.Claim == LeaseClaim.Force && r.State.Operation!.Waives(waiver);

    private static NodeSituation SituationOf(LeaseRequest r) => new(r.Node, r.Server)
    {
        Cluster = r.State.Cluster,
        Restore = r.State.Restore,
        Leader = r.State.Leader,
        LastLeader = r.State.LastLeader,
        Decision = r.State.Operation,
        RecordsAreOutdated = r.RecordsAreOutdated,
    };
}
