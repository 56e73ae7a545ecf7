namespace PgCluster;

/// <summary>The values of <see cref="OperationReport.Kind"/>. The history and users' scripts contain them, so they never change.</summary>
internal static class OperationKinds
{
    public const string Failover = "failover";
    public const string Takeover = "takeover";
    public const string StepDown = "step-down";
    public const string Recover = "recover";
    public const string Rejoin = "rejoin";
    public const string Repair = "repair";
    public const string Restart = "restart";
    public const string Restore = "restore";
    public const string Role = "role";
    public const string Settings = "settings";
    public const string Synchronous = "synchronous";
    public const string Handover = "handover";
    public const string MoveAddress = "move-address";
    public const string Upgrade = "upgrade";
    public const string MajorUpgrade = "major-upgrade";
    public const string UpgradeRehearsal = "major-upgrade-rehearsal";
    public const string UpgradeRollback = "major-upgrade-rollback";
    public const string UpgradeCompletion = "major-upgrade-completion";
    public const string Suspend = "suspend";
    public const string Resume = "resume";
    public const string SuspendNode = "suspend-node";
    public const string ResumeNode = "resume-node";
    public const string StartNode = "start-node";
    public const string StopNode = "stop-node";
    public const string StopActivity = "stop-activity";
    public const string Create = "create";
    public const string Initialize = "initialize";
    public const string Replace = "replace";
    public const string Release = "release";
    public const string AddNode = "add-node";
    public const string SetNode = "set-node";
    public const string RemoveNode = "remove-node";
    public const string CreateHosts = "create-hosts";
    public const string AdoptHosts = "adopt-hosts";
    public const string AddHost = "add-host";
    public const string RemoveHost = "remove-host";
    public const string UpdateHosts = "update-hosts";
    public const string InstallVersion = "install-version";
    public const string NewCredentials = "new-credentials";
    public const string ExportCredential = "export-credential";
    public const string RepairStore = "repair-etcd";
    public const string ReplaceSite = "replace-site";
    public const string Uninstall = "uninstall";
    public const string HostSetup = "host-setup";
    public const string DatabaseMove = "switchover";
    public const string DatabaseMoveRollback = "switchover rollback";

    public static bool IsDatabaseMove(string kind) => kind is DatabaseMove or DatabaseMoveRollback;
}

/// <summary>The step names that other code looks up in a plan or report.</summary>
internal static class StepNames
{
    public const string Apply = "apply";
    public const string Back = "back";
    public const string Cascade = "cascade";
    public const string Degrade = "degrade";
    public const string Failover = "failover";
    public const string Fence = "fence";
    public const string Flip = "flip";
    public const string Follow = "follow";
    public const string Move = "move";
    public const string Pause = "pause";
    public const string Promote = "promote";
    public const string Restart = "restart";
    public const string Resume = "resume";
    public const string Route = "route";
    public const string Stop = "stop";
    public const string Track = "track";
    public const string Verify = "verify";
    public const string Wait = "wait";
}
