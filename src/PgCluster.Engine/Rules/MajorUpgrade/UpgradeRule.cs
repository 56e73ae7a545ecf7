using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// Decides what an agent does during and after a major upgrade. Each action follows from the record and the disk alone, so the cluster
/// ends on one version without its client, and after any crash.
/// </summary>
internal static class UpgradeRule
{
    /// <summary>The first version whose pg_upgrade transfers the planner's statistics.</summary>
    public const int FirstToKeepStatistics = 18;

    /// <summary>The first version whose logical slots and subscriptions pg_upgrade transfers to a later one.</summary>
    public const int FirstToKeepLogicalState = 17;

    /// <summary>Null when no upgrade concerns this server, so that the other rules decide.</summary>
    public static NodeAction? Decide(NodeSituation s) =>
        s.Upgrade is { Hold: not null } ? DuringHold(s) : ForFiles(s) ?? ForReplacedData(s) ?? WithoutLeader(s);

    /// <summary>
    /// How long the standbys wait for a running agent that exchanges its directories. A failover would empty the unlogged tables, and lose
    /// the logical slots. The period must end before the pause of a dead client expires.
    /// </summary>
    public static TimeSpan LeaderGracePeriod(ClusterConfig config) => config.Failover.PauseExpiry * 0.4;

    public static bool IsHeld(NodeSituation s) => s.Upgrade?.Hold is { } hold && hold == s.LockRevision;

    /// <summary>True from the cutover until a leader has served clients, or has been elected.</summary>
    public static bool AwaitsFirstStart(UpgradeRecord? upgrade, LastLeader? last) =>
        upgrade is { Phase: UpgradePhases.Upgraded, IsSettled: false }
        && last is { Timeline: 1, Flushed: null } && last.Node == upgrade.Node;

    /// <summary>True when the directory beside the data directory has no further use.</summary>
    public static bool MayRemove(UpgradeFiles files, UpgradeRecord? upgrade, bool isLocked) => files.Stage switch
    {
        UpgradeStages.Prepared => !isLocked,
        UpgradeStages.Installed => upgrade?.Id != files.Id || upgrade.Phase == UpgradePhases.Completed,
        var stage => stage == UpgradeStages.Obsolete,
    };

    private static NodeAction? DuringHold(NodeSituation s) =>
        !IsHeld(s) ? NodeAction.EndUpgradeHold
        : s.HoldsLease || s.Server is { Role: NodeRole.Primary, State: NodeState.Running } ? ForReplacedData(s)
        : NodeAction.None;

    private static NodeAction? ForFiles(NodeSituation s)
    {
        var upgrade = s.Upgrade?.Id == s.UpgradeFiles?.Id ? s.Upgrade : null;
        return s.UpgradeFiles switch
        {
            { Stage: UpgradeStages.Installed } when upgrade?.Phase == UpgradePhases.RolledBack => OnceStopped(s, NodeAction.UndoUpgrade),
            null or { BlocksStart: false } => null,
            { Stage: UpgradeStages.Kept } files when !(s.Cluster?.Incarnation >= files.Incarnation) || (s.Upgrade is null && s.IsForeign) =>
                OnceStopped(s, NodeAction.None),
            { Stage: UpgradeStages.Linking } => NodeAction.UndoUpgrade,
            _ when upgrade?.RunsNewVersion != true => NodeAction.UndoUpgrade,
            var files when upgrade.KeepsOldVersionOn(s.Self) =>
                OnceStopped(s, files.Stage == UpgradeStages.Kept ? NodeAction.None : NodeAction.KeepOldVersion),
            _ => OnceStopped(s, NodeAction.InstallUpgrade),
        };
    }

    private static NodeAction? ForReplacedData(NodeSituation s) =>
        !s.HasReplacedVersion ? null
        : OnceStopped(
            s, s.LeaderIsPrimary && !s.OperationRuns && !s.Upgrade!.KeepsOldVersionOn(s.Self) ? NodeAction.Rejoin : NodeAction.None);

    /// <summary>The node of the record becomes the leader. The standbys elect another one only if it does not.</summary>
    private static NodeAction? WithoutLeader(NodeSituation s)
    {
        if (s is not { Upgrade: { IsSettled: false } upgrade, LastLeader: { } last, Leader: null, HoldsLease: false }
            || s.IsForeign || s.IsReplaced || s.OperationRuns || (last.Term != upgrade.Term && !AwaitsFirstStart(upgrade, last)))
        {
            return null;
        }

        if (CommitQuorum.IsStandby(s.Server))
        {
            return s.Self == upgrade.Node && s.Self == upgrade.RollbackNode && !s.Promised ? NodeAction.Elect
                : s.ElectionIsOverdue && !s.AwaitsUpgradeNode ? null : NodeAction.None;
        }

        return s.Self != upgrade.Node || s.Server is not { Role: NodeRole.Primary, State: NodeState.Stopped } ? null
            : last.Term == upgrade.Term ? (s.StoppedByAgent ? NodeAction.LeadAgain : null)
            : last.Left is not null && s.Server.Lsn == upgrade.Cutover!.Data.Checkpoint ? NodeAction.RollBackUpgrade
            : null;
    }

    private static NodeAction OnceStopped(NodeSituation s, NodeAction action) =>
        s.Server.PostmasterPid != 0 || s.HoldsLease ? NodeAction.StopOtherVersion : action;
}
