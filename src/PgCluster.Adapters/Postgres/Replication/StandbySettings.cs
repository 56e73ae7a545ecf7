namespace PgCluster.Adapters.Postgres;

/// <summary>What a standby of the cluster has in postgresql.auto.conf, whatever the files before it say.</summary>
internal static class StandbySettings
{
    /// <summary>Where a restore is to end. Only one of them may be set, so all are emptied together.</summary>
    private static readonly string[] Targets =
        ["recovery_target", "recovery_target_time", "recovery_target_xid", "recovery_target_lsn", "recovery_target_name"];

    /// <summary>
    /// Takes away what is left of a restore: a standby would stop replaying there, or promote itself at its primary's next commit. Emptied
    /// and not removed, because postgresql.conf may have it too; recovery_target_action means nothing without a target.
    /// </summary>
    /// <returns>False when nothing had to be changed.</returns>
    internal static bool ClearRecoveryTargets(PostgresAutoConf conf) =>
        Targets.Aggregate(conf.Remove("recovery_target_action"), (changed, name) => conf.Set(name, "") | changed);
}
