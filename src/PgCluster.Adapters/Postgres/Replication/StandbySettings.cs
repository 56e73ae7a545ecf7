namespace PgCluster.Adapters.Postgres;

/// <summary>The settings in a standby's postgresql.auto.conf that override its other configuration files.</summary>
internal static class StandbySettings
{
    /// <summary>Only one recovery target may be set, so all are cleared together.</summary>
    private static readonly string[] Targets =
        ["recovery_target", "recovery_target_time", "recovery_target_xid", "recovery_target_lsn", "recovery_target_name"];

    /// <summary>
    /// Clears the targets left by a restore, at which a standby would stop replay or promote itself. They are set to empty values, because
    /// postgresql.conf may also set them. recovery_target_action has no effect without a target.
    /// </summary>
    /// <returns>False when nothing had to be changed.</returns>
    internal static bool ClearRecoveryTargets(PostgresAutoConf conf) =>
        Targets.Aggregate(conf.Remove("recovery_target_action"), (changed, name) => conf.Set(name, "") | changed);
}
