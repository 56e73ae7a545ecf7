namespace PgCluster.Engine.Store;

internal sealed partial record StoreKeys
{
    /// <summary>The desired PostgreSQL settings and pg_hba.conf rules; absent until they are first changed.</summary>
    public const string Settings = "/settings";

    /// <summary>Prefix of the accepted revisions of <see cref="Settings"/>, without their values and access rules.</summary>
    public const string SettingsHistory = "/settings-history/";

    /// <summary>
    /// Prefix of the same revisions with their values and access rules. It sorts between <see cref="Settings"/> and
    /// <see cref="SettingsHistory"/>, where a reader has no access.
    /// </summary>
    public const string AccessHistory = "/settings-access/";

    /// <summary>
    /// A copy of the accepted user name maps, where a reader has no access either. See <see cref="Features.Settings.SettingsRecord"/>.
    /// </summary>
    public const string UserMaps = "/settings-auth-maps";

    /// <summary>Prefix of the reports of changes with their values, where a reader has no access either.</summary>
    public const string SettingsReports = "/settings-changes/";

    /// <summary>The standby that is restarting to lower its limits, under a lease that is not renewed.</summary>
    public const string RestartTurn = "/restart-turn";

    public static string SettingsRevision(long number) =>
        SettingsHistory + number.ToString("D10", System.Globalization.CultureInfo.InvariantCulture);

    public static string AccessRevision(long number) =>
        AccessHistory + number.ToString("D10", System.Globalization.CultureInfo.InvariantCulture);
}
