namespace PgCluster.Tests.Integration.Daemons.Upgrade;

/// <summary>
/// A cluster as it was created before version 0.2.0. Those agents reject a file with leader.standby_lease, and their poolers do not follow
/// the primary's logins.
/// </summary>
public class EarlyReleaseLab : UpgradeLab
{
    protected override bool HasFixedLogins => true;

    protected override Dictionary<string, string> Settings =>
        new(base.Settings) { ["leader.standby_lease"] = "0s", ["leader.failsafe"] = "false", ["synchronous.mode"] = "manual" };
}
