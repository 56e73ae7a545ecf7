namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Builds and reads the history of accepted revisions. Its entries have masks in place of secrets. When an old revision is applied again, a
/// mask stands for the secret that is stored now. That is correct only if every later revision has kept the secret, which each entry
/// records in <see cref="SettingsRevision.KeptSecrets"/>.
/// </summary>
internal static class SettingsHistory
{
    public static SettingsRevision EntryOf(SettingsRevision previous, SettingsRevision next) => SettingSecrets.Show(next) with
    {
        KeptSecrets = [.. SecretsOf(next).Intersect(SecretsOf(previous)).Select(secret => secret.Key)],
    };

    /// <summary>
    /// The part of an entry for callers with read-only access: no rules or maps, and <see cref="SettingSecrets.Lost"/> for every value.
    /// KeptSecrets identifies a rule by its text, so those items are removed too. A client of version 0.4.0 reads only this part, and
    /// refuses to apply values that are marked as lost.
    /// </summary>
    public static SettingsRevision ForReader(SettingsRevision entry) => Map(entry, (_, _) => SettingSecrets.Lost) with
    {
        Access = null, UserMaps = null, KeptSecrets = entry.KeptSecrets?.Except(entry.Access?.Rules ?? []).ToList(),
    };

    public static bool IsForReader(SettingsRevision entry) =>
        entry is { Access: null, UserMaps: null } && (entry.Settings?.Entries() ?? []).All(setting => setting.Value == SettingSecrets.Lost);

    /// <summary>
    /// A revision in which each secret that may have changed is <see cref="SettingSecrets.Lost"/>; null if it is not kept.
    /// </summary>
    /// <param name="history">Of two entries for one revision, the first counts.</param>
    public static SettingsRevision? Find(long number, IEnumerable<StoreEntry> history)
    {
        var revisions = history.Select(entry => SettingsRevision.FromJson(entry.Value)).OfType<SettingsRevision>()
            .DistinctBy(revision => revision.Number).ToList();
        return revisions.Find(revision => revision.Number == number) is { } found ? Map(SettingSecrets.Show(found), Mark) : null;

        string Mark(string key, string text) =>
            revisions.TrueForAll(later => later.Number <= number || later.KeptSecrets?.Contains(key) == true)
            ? text
            : text.Replace(SettingSecrets.Mask, SettingSecrets.Lost, StringComparison.Ordinal);
    }

    private static SettingsRevision Map(SettingsRevision shown, Func<string, string, string> mark) => shown with
    {
        Settings = shown.Settings is { } settings
            ? SettingValues.Of(settings.Entries().Select(entry => entry with { Value = mark($"{entry.Scope}/{entry.Name}", entry.Value) }))
            : null,
        Access = shown.Access is { } access ? access with { Rules = [.. access.Rules.Select(rule => mark(rule, rule))] } : null,
    };

    private static IEnumerable<(string Key, string Value)> SecretsOf(SettingsRevision revision) =>
    [
        .. (revision.Settings?.Entries() ?? []).Where(entry => SettingSecrets.IsSecret(entry.Name, entry.Value))
            .Select(entry => ($"{entry.Scope}/{entry.Name}", entry.Value)),
        .. (revision.Access?.Rules ?? []).Select(rule => (Key: SettingSecrets.ShowRule(rule), Value: rule)).Where(r => r.Key != r.Value),
    ];
}
