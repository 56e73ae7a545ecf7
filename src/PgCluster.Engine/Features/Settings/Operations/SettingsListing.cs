using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Presents a survey to users, with secrets masked.</summary>
internal static class SettingsListing
{
    /// <summary>One row for each setting and each group of nodes that agree on it.</summary>
    public static IEnumerable<ClusterSetting> Settings(SettingsSurvey survey, string cluster)
    {
        var managed = survey.Record.Current.Settings ?? SettingValues.Empty;
        var rows =
            from node in survey.Servers
            from entry in node.Value.Settings
            let setting = entry.Value
            let own = managed.Find(node.Key, entry.Key)
            group node.Key by (
                Name: entry.Key,
                setting.Value,
                setting.Type,
                setting.Unit,
                Source: setting.Source == SettingSource.Cluster && own is not null ? SettingSource.Node : setting.Source,
                Managed: own ?? managed.Find(SettingValues.AllNodes, entry.Key),
                Pending: setting.PendingRestart ? setting.FileValue ?? "default" : null);
        return
            from name in rows.GroupBy(row => row.Key.Name).OrderBy(name => name.Key, StringComparer.Ordinal)
            from row in name
            select new ClusterSetting
            {
                Cluster = cluster,
                Name = name.Key,
                Value = SettingSecrets.Show(name.Key, row.Key.Value),
                Type = row.Key.Type,
                Unit = row.Key.Unit,
                Source = row.Key.Source,
                Nodes = [.. row],
                Differs = name.Any(other => other.Key.Value != row.Key.Value),
                ManagedValue = row.Key.Managed is { } value ? SettingSecrets.Show(name.Key, value) : null,
                PendingValue = row.Key.Pending is { } pending ? SettingSecrets.Show(name.Key, pending) : null,
            };
    }

    public static IEnumerable<ClusterUserMap> UserMaps(UserMaps maps, string cluster) => maps.Lines.Select(UserMapLine.Parse)
        .Select(line => new ClusterUserMap
        {
            Cluster = cluster, Map = line.Map, SystemUser = line.SystemUser, DatabaseUser = line.DatabaseUser,
        });

    /// <summary>The rules in the order of the file.</summary>
    public static IEnumerable<ClusterAccessRule> Rules(AccessRules access, ClusterConfig config)
    {
        var position = 0;
        foreach (var rule in ManagedAccess.Compose(access, config))
        {
            yield return new()
            {
                Cluster = config.Name,
                Position = rule.Comment == ManagedAccess.Generated ? null : ++position,
                Type = rule.Type,
                Database = rule.Database,
                User = rule.User,
                Address = rule.Address,
                Method = SettingSecrets.ShowRule(rule.Method),
                Rule = SettingSecrets.ShowRule(rule.ToString()),
            };
        }
    }
}
