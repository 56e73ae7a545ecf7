using PgCluster.Adapters.Toml;

namespace PgCluster.Hosts;

/// <summary>The tables of a configuration file that may be incomplete. Merging them does not depend on how the TOML was written.</summary>
internal sealed record ConfigTables(IReadOnlyList<ConfigTable> All)
{
    private static readonly SourcePosition Start = new(1, 1);

    /// <exception cref="PgClusterException">The file has an unknown table, or a known one of the wrong shape.</exception>
    public static ConfigTables Of(ConfigValue.Table file, string fileName)
    {
        List<ConfigTable> tables = [];
        foreach (var entry in file.Entries)
        {
            var section = ConfigSchema.Sections.FirstOrDefault(known => known.Name == entry.Key);
            IReadOnlyList<ConfigValue> items = entry.Value is ConfigValue.List list ? list.Items : [entry.Value];
            var hasShape = section?.IsArray == entry.Value is ConfigValue.List && items.All(item => item is ConfigValue.Table);
            if (!hasShape)
            {
                throw Explain(entry, fileName);
            }

            tables.AddRange(items.Cast<ConfigValue.Table>().Select(table => new ConfigTable(section!, table.Entries, table.Position)));
        }

        return new(tables);
    }

    public static ConfigTables Parse(string text, string fileName) => Of(TomlReader.Parse(text, fileName), fileName);

    /// <summary>The options whose values differ in the second configuration. Both must have the same hosts, in the same order.</summary>
    public static ConfigTables Between(ClusterConfig before, ClusterConfig after)
    {
        List<string> lines = [];
        foreach (var section in ConfigSchema.Sections)
        {
            foreach (var (old, now) in section.Write(before).Zip(section.Write(after)))
            {
                var changed = now.Values.Except(old.Values).ToList();
                if (changed.Count > 0)
                {
                    var identity = now.Values.Where(set => section.IsArray && set is { Option.Name: "name" or "node", Value: not "\"\"" });
                    lines.Add(section.Header);
                    lines.AddRange(identity.Union(changed).Select(set => $"{set.Option.Name} = {set.Value}"));
                }
            }
        }

        return Parse(HostTexts.Lines([.. lines]), HostTexts.ConfigFile);
    }

    public IEnumerable<ConfigTable> Named(string section) => All.Where(table => table.Section.Name == section);

    public ConfigTable? Find(ConfigTable like) => All.FirstOrDefault(like.Is);

    /// <summary>These tables with the keys and the tables of others that they lack.</summary>
    public ConfigTables Over(ConfigTables defaults)
    {
        var own = All.Select(table => table.Over(defaults.Find(table)));
        var added = defaults.All.Where(table => Find(table) is null).Select(table => new ConfigTable(table.Section, [], Start).Over(table));
        return new([.. own, .. added]);
    }

    /// <summary>These tables in their order, with the keys and the further tables of others.</summary>
    public ConfigTables With(ConfigTables changes) =>
        new([.. All.Select(table => changes.Find(table)?.Over(table) ?? table), .. changes.All.Where(table => Find(table) is null)]);

    /// <summary>Validates the tables, and reports an error at its line of that file.</summary>
    /// <param name="directory">The base of relative paths.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public ClusterConfig Bind(string fileName, string directory)
    {
        List<ConfigEntry> entries = [];
        foreach (var tables in All.GroupBy(table => table.Section))
        {
            ConfigValue[] values = [.. tables.Select(table => new ConfigValue.Table(table.Entries, table.Position))];
            var position = values[0].Position;
            entries.Add(new(tables.Key.Name, position, tables.Key.IsArray ? new ConfigValue.List(values, position) : values[0]));
        }

        return ConfigBinder.Bind(new() { File = new(entries, Start), FileName = fileName, FileDirectory = directory }).Config;
    }

    /// <summary>The tables as the cluster.toml of an adopted cluster.</summary>
    public ConfigDocument ToDocument(ClusterFolder folder) => new(ClusterBlueprint.Heading + "\n" + ToToml(), folder.ConfigFile);

    /// <summary>The tables in the order of the reference. They must have been bound.</summary>
    public string ToToml() =>
        string.Join('\n', ConfigSchema.Sections.SelectMany(section => Named(section.Name)).Select(table => table.ToToml()));

    /// <summary>The binder's error for the entry, which suggests the right name.</summary>
    private static PgClusterException Explain(ConfigEntry entry, string fileName)
    {
        try
        {
            var requiredOptions = new Dictionary<string, string> { ["cluster.name"] = "any" };
            ConfigBinder.Bind(new() { File = new([entry], Start), FileName = fileName, Flags = requiredOptions });
        }
        catch (PgClusterException e)
        {
            return e;
        }

        // The binder also reads the files of pgsql-cluster-manager.
        return new(Reason.InvalidConfiguration, Invariant($"{fileName}:{entry.KeyPosition.Line}: unknown key {TomlText.Quote(entry.Key)}"));
    }
}
