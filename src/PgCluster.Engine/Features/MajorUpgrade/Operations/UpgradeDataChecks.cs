namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Names the objects of the primary that pg_upgrade would refuse or lose.</summary>
internal static class UpgradeDataChecks
{
    public static IEnumerable<PreflightCheck> Run(UpgradeSurvey survey, int from, int timeline, BackupConfig backup)
    {
        // The subscriptions whose state pg_upgrade does not transfer from this version. The key is true for enabled ones.
        var lost = survey.Databases.Where(_ => from < UpgradeRule.FirstToKeepLogicalState)
            .SelectMany(database => database.Subscriptions?.Select(s => (Name: $"{s.Key} in {database.Name}", IsEnabled: s.Value)) ?? [])
            .ToLookup(subscription => subscription.IsEnabled, subscription => subscription.Name);

        // With [backup], an administrator's command may call pgBackRest. The leader then upgrades the stanza, which separates the versions.
        var upgradesStanza = survey.ArchivesToStanza && backup is { IsEnabled: true, ReadOnly: false };
        return
        [
            .. About(survey.Databases.Where(d => d.Error is not null).Select(d => $"{d.Name} ({d.Error})"),
                new("DatabasesReadable", CheckStatus.Failed, "the agent cannot read these databases",
                    "allow connections to them, admit postgres.user in pg_hba.conf, or drop them")),
            .. About(survey.SuperuserCanLogIn ? [] : [survey.Superuser],
                new("DatabasesReadable", CheckStatus.Failed, "pg_upgrade cannot log in as the role that initdb created",
                    "give that role LOGIN for the upgrade")),
            .. About(survey.ConvertedNames ?? [],
                new("DatabasesReadable", CheckStatus.Failed, "pg_upgrade cannot restore these non-ASCII names in their databases' encoding",
                    "give those databases ASCII names for the upgrade")),
            .. survey.PreparedTransactions == 0 ? Array.Empty<PreflightCheck>() :
                [new("PreparedTransactions", CheckStatus.Failed, $"pg_prepared_xacts lists {survey.PreparedTransactions} transactions",
                    "commit them or roll them back, and stop the applications that prepare transactions")],
            .. About(survey.Slots.Where(slot => slot is { Plugin: not null, IsActive: false }).Select(slot => slot.Name),
                new("UpgradeSlots", CheckStatus.Failed, "these logical slots have no consumer, and would lose their pending changes",
                    "start the consumers, or drop the slots")),
            .. About(survey.Slots.Where(slot => slot.Plugin is null && !SlotName.IsOurs(slot.Name)).Select(slot => slot.Name),
                new("UpgradeSlots", CheckStatus.Warning, "the consumers of these physical slots cannot continue with the new version",
                    "give them a new base backup afterwards; the agents create the slots of rejoin.external_slots again")),
            .. About(survey.Databases.Where(database => database.Tables > survey.LockSlots).Select(database => database.Name),
                new("UpgradeLocks", CheckStatus.Warning, $"pg_dump needs more than {survey.LockSlots} locks in these databases",
                    "raise max_locks_per_transaction first, because the rehearsal's dump could leave no locks for your clients")),
            .. About(lost[true],
                new("UpgradeSubscriptions", CheckStatus.Failed, $"pg_upgrade from version {from} loses the state of these subscriptions",
                    "stop the writes on their publishers, wait until they have caught up, and run ALTER SUBSCRIPTION … DISABLE")),
            .. About(lost[false],
                new("UpgradeSubscriptions", CheckStatus.Warning, "these disabled subscriptions lose their lists of tables",
                    "before their publishers write again, enable them and run REFRESH PUBLICATION WITH (copy_data = false)")),
            .. upgradesStanza ? [] : Archive(survey, timeline),
        ];
    }

    /// <summary>
    /// Fails for objects whose restoration by pg_upgrade would run an ordinary role's code as a superuser. A rehearsal restores the same
    /// objects, so this check refuses it too.
    /// </summary>
    public static PreflightCheck[] OwnerCode(IEnumerable<SurveyedDatabase> databases) => About(
        databases.SelectMany(database => (database.OwnerCode ?? []).Select(call => $"{call} in {database.Name}")),
        new("OwnerCode", CheckStatus.Failed, "pg_upgrade could run these calls as a superuser, but an ordinary role controls them",
            "review each function or domain, and make a superuser its owner until the upgrade is done, unless it is SECURITY DEFINER; "
                + "or drop the calling objects for the upgrade",
            Reason.NotPermitted));

    /// <param name="available">The default version of each extension of the new programs.</param>
    public static ExtensionUpdate[] ExtensionUpdates(UpgradeSurvey survey, IReadOnlyDictionary<string, string>? available) =>
    [
        .. from database in survey.Databases
           from extension in database.Extensions ?? new Dictionary<string, string>()
           let newer = available?.GetValueOrDefault(extension.Key)
           where newer is not null && newer != extension.Value
           select new ExtensionUpdate(database.Name, extension.Key, extension.Value, newer),
    ];

    /// <summary>
    /// Checks an operator's own WAL archive that both versions would share. The new version begins on timeline 1. If the old version has
    /// had later timelines, a standby fetches their history files through restore_command, and refuses to start.
    /// </summary>
    private static PreflightCheck[] Archive(UpgradeSurvey survey, int timeline) => !survey.HasUnversionedArchive ? [] :
    [
        new("UpgradeArchive", timeline > 1 && survey.HasRestoreCommand ? CheckStatus.Failed : CheckStatus.Warning,
            "the new version begins again on timeline 1, and would share your own WAL archive with the old one",
            "put $(cat PG_VERSION) into the paths of archive_command and restore_command, or run pgbackrest stanza-upgrade afterwards"),
    ];

    /// <summary>The check with the objects added to its evidence; empty if there are no objects.</summary>
    private static PreflightCheck[] About(IEnumerable<string> objects, PreflightCheck check) =>
        objects.ToArray() is [_, ..] all ? [check with { Evidence = $"{check.Evidence}: {string.Join(", ", all)}", Objects = all }] : [];
}
