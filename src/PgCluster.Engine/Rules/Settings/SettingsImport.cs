using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>Derives the desired settings from the nodes' files, so that no node's value changes.</summary>
internal static class SettingsImport
{
    /// <summary>The administrator's values, and those that an agent has written.</summary>
    public static SettingValues OfAllFiles(IReadOnlyDictionary<string, NodeConfiguration> nodes) => Of(nodes, (name, setting) =>
        setting.Source == SettingSource.Cluster || (SettingPolicy.IsImported(name, setting.FileValue!)
            && !(setting.Source == SettingSource.AlterSystem && AgentSettings.Adjusted.Contains(name))));

    /// <summary>Only the values that an agent has written. They replace a record that etcd has lost.</summary>
    public static SettingValues OfManagedFiles(IReadOnlyDictionary<string, NodeConfiguration> nodes) =>
        Of(nodes, (_, setting) => setting.Source == SettingSource.Cluster);

    /// <summary>A value that all nodes share becomes the cluster's, and any other becomes its node's.</summary>
    private static SettingValues Of(IReadOnlyDictionary<string, NodeConfiguration> nodes, Func<string, ServerSetting, bool> isImported) =>
        SettingValues.Of(
            (from node in nodes
             from setting in node.Value.Settings
             where setting.Value.FileValue is not null && setting.Key != SettingPolicy.Revision && isImported(setting.Key, setting.Value)
             select (Scope: node.Key, Name: setting.Key, Value: SettingText.Normalize(setting.Value.FileValue!, setting.Value)))
            .GroupBy(entry => entry.Name)
            .SelectMany(name => name.Count() == nodes.Count && name.All(entry => entry.Value == name.First().Value)
                ? [name.First() with { Scope = SettingValues.AllNodes }]
                : StandbyLimits.Names.Contains(name.Key) ? [] : name.AsEnumerable()));
}
