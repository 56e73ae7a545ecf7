using PgCluster.Adapters.Toml;

namespace PgCluster.Hosts;

/// <summary>
/// A configuration file that a team has written for <c>-FromFile</c>. It has the format of cluster.toml, but may omit everything that
/// <c>New-PgCluster</c> chooses. The cluster directory gets the completed file, and a copy of the tables that were applied last.
/// </summary>
internal sealed class PreparedFile
{
    private const string AppliedName = "prepared.applied";

    // The commands that add and remove hosts maintain these options of [etcd], so a prepared file only gives their first values.
    private static readonly string[] MaintainedEtcdOptions = ["endpoints", "epoch"];

    private readonly ConfigTables _tables;
    private readonly List<PreflightCheck> _outdatedFiles = [];

    internal PreparedFile(string path, ConfigValue.Table content)
    {
        Path = path;
        _tables = ConfigTables.Of(content, path);
        Name = Require(_tables.Named("cluster").FirstOrDefault(), "cluster", "name", ConfigKinds.Name);
        RefuseRelativeDirectories();
        if (OwnerOf("etcd") == Owner.External && _tables.Named("etcd").FirstOrDefault()?.Find("endpoints") is null)
        {
            throw Error("ownership.etcd is \"external\", so etcd.endpoints must list the members of that etcd");
        }
    }

    public string Path { get; }

    /// <summary>The name of the cluster.</summary>
    public string Name { get; }

    /// <summary>postgres.bin_directory as it is written; null if the file leaves it to the hosts.</summary>
    public string? BinDirectory => _tables.Named("postgres").FirstOrDefault()?.Text("bin_directory");

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public static PreparedFile Read(string path) => new(path, ConfigLoader.Parse(path));

    /// <summary>The cluster that the one-line command would create on the file's hosts. It provides the defaults.</summary>
    public ClusterBlueprint Blueprint(int postgresVersion)
    {
        var nodes = _tables.Named("nodes").Select(table => new PlannedNode(
            Require(table, "nodes", "name", ConfigKinds.Name), Require(table, "nodes", "host", ConfigKinds.Host),
            ClusterBlueprint.PostgresPort, ClusterBlueprint.DataDirectoryOf(Name), ConfigFile: null));
        var witness = _tables.Named("witnesses").FirstOrDefault();
        var hasBackups = _tables.Named("backup").Any(table => table.Text("repository") is { Length: > 0 });
        return new(Name, Database: Name, postgresVersion, AllowFrom: [], [.. nodes], IsAdopted: false)
        {
            Witness = witness is null
                ? null
                : new(Require(witness, "witnesses", "name", ConfigKinds.Name), Require(witness, "witnesses", "host", ConfigKinds.Host)),
            Ownership = new() { Etcd = OwnerOf("etcd"), Poolers = OwnerOf("poolers") },
            Backup = hasBackups ? new Dictionary<string, string> { ["passphrase_file"] = TomlText.Quote(BackupDraft.PassphraseFile) } : [],
        };
    }

    /// <summary>The cluster.toml of a new cluster.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>, at a line of the prepared file.</exception>
    public ConfigDocument Complete(ClusterFolder folder, int postgresVersion) =>
        ToDocument(_tables.Over(Defaults(postgresVersion)), folder);

    /// <summary>The cluster.toml of an adopted cluster: this file over the options that the adoption has found.</summary>
    /// <inheritdoc cref="Complete(ClusterFolder, int)"/>
    public ConfigDocument Complete(ClusterFolder folder, ConfigTables found) => ToDocument(found.With(_tables), folder);

    public bool Sets(string section, string key) => _tables.Named(section).Any(table => table.Find(key) is not null);

    /// <summary>
    /// The directory's cluster.toml with this file's options. An option that the file had when it was last applied, and now lacks, returns
    /// to its default. Any other option stays, such as an operator whom a command has added.
    /// </summary>
    /// <inheritdoc cref="Complete(ClusterFolder, int)"/>
    public ConfigDocument ApplyTo(ClusterFolder folder)
    {
        var applied = ConfigTables.Parse(PrivateFiles.Read(folder.In(AppliedName)), folder.In(AppliedName));
        var present = ConfigTables.Parse(folder.Document.Text, folder.ConfigFile);
        var defaults = Defaults(postgresVersion: 0, folder.Config.Ownership);
        var kept = present.All.Select(table => WithoutWithdrawn(table, applied.Find(table), defaults.Find(table))).OfType<ConfigTable>();
        var wanted = new ConfigTables([.. _tables.All.Select(table => WithoutUnchangedEtcd(table, applied.Find(table)))]);

        // Backups that the file begins to configure get their default passphrase file. A node that the cluster lacks gets its defaults
        // too, so that a check can refuse it with a remedy.
        var newBackups = defaults.Named("backup").Where(_ => !folder.Config.Backup.IsEnabled);
        var newNodes = defaults.Named("nodes").Where(node => present.Find(node) is null);
        var document = ToDocument(wanted.Over(new([.. kept])).Over(new([.. newBackups, .. newNodes])), folder);
        return document.Config == folder.Config ? folder.Document : document;
    }

    /// <summary>A warning for each file with which <see cref="DraftFiles"/> replaces a newer one, such as a renewed certificate.</summary>
    public IEnumerable<PreflightCheck> OutdatedFiles => _outdatedFiles;

    /// <summary>Drafts the record of this file, and copies of the files that it names by a relative path.</summary>
    /// <exception cref="PgClusterException">Such a file exists neither beside this one nor in the cluster directory.</exception>
    public void DraftFiles(ClusterFolder folder, ClusterConfig completed)
    {
        folder.Draft(folder.In(AppliedName), "# The prepared file that was applied last. Do not edit this copy.\n" + _tables.ToToml());

        // The default passphrase_file is copied too, if it is there.
        if (_tables.Named("backup").FirstOrDefault() is { } backup && backup.Find("passphrase_file") is null)
        {
            DraftCopy(folder, "backup.passphrase_file", BackupDraft.PassphraseFile, backup.Position);
        }

        foreach (var table in _tables.All)
        {
            foreach (var entry in table.Entries.Where(entry => entry.Key.EndsWith("_file", StringComparison.Ordinal)))
            {
                if (entry.Value is ConfigValue.Text { Value: [not '/', ..] name } && !ClusterFolder.IsGenerated(name, completed))
                {
                    DraftCopy(folder, $"{table.Section.Name}.{entry.Key}", name, entry.KeyPosition);
                }
            }
        }
    }

    public PgClusterException Error(string message) => new(Reason.InvalidConfiguration, $"{Path}: {message}") { Target = Path };

    /// <param name="recorded">The ownership of a running cluster, which a later file need not repeat; null for a new cluster.</param>
    private ConfigTables Defaults(int postgresVersion, OwnershipConfig? recorded = null)
    {
        var blueprint = Blueprint(postgresVersion);
        return ConfigTables.Parse((blueprint with { Ownership = recorded ?? blueprint.Ownership }).ToToml(), Path);
    }

    private Owner OwnerOf(string program) =>
        _tables.Named("ownership").FirstOrDefault()?.Text(program) == "external" ? Owner.External : Owner.Pgcluster;

    private ConfigDocument ToDocument(ConfigTables tables, ClusterFolder folder)
    {
        if (System.IO.Path.GetFullPath(Path) == folder.ConfigFile)
        {
            throw Error("PgCluster writes the completed file to this path; give the prepared file another name");
        }

        _ = tables.Bind(Path, folder.In());
        var heading = "# Completed from a prepared file. Edit that file, and run Update-PgCluster -FromFile.\n";
        return new(heading + tables.ToToml(), folder.ConfigFile);
    }

    /// <summary>The table without the options that the file has withdrawn; null if it has withdrawn the whole item.</summary>
    private ConfigTable? WithoutWithdrawn(ConfigTable present, ConfigTable? applied, ConfigTable? defaults)
    {
        if (applied is null)
        {
            return present;
        }

        // A host leaves only by a command, so its table stays.
        var wanted = _tables.Find(present);
        if (wanted is null && present.Section.IsArray && defaults is null)
        {
            return present.Section.Name is "nodes" or "witnesses" or "poolers" ? present : null;
        }

        // The version in bin_directory is unknown here, and the agents replace it anyway.
        var withdrawn = applied.Entries.Select(entry => entry.Key).Where(key => wanted?.Find(key) is null)
            .Except([.. MaintainedEtcdOptions, "bin_directory"]).ToList();
        var restored = defaults?.Without(defaults.Entries.Select(entry => entry.Key).Except(withdrawn));
        return present.Without(withdrawn).Over(restored);
    }

    private static ConfigTable WithoutUnchangedEtcd(ConfigTable wanted, ConfigTable? applied)
    {
        if (wanted.Section.Name != "etcd" || applied is null)
        {
            return wanted;
        }

        return wanted.Without(MaintainedEtcdOptions.Where(key => ConfigTable.AreSame(wanted.Find(key), applied.Find(key))));
    }

    private void DraftCopy(ClusterFolder folder, string option, string name, SourcePosition position)
    {
        var source = System.IO.Path.GetFullPath(name, System.IO.Path.GetDirectoryName(System.IO.Path.GetFullPath(Path))!);
        if (folder.NameOf(folder.In(name)) is null)
        {
            throw At(position, $"{option} leaves the file's directory; name a file beside it, or an absolute path on the hosts");
        }

        if (PrivateFiles.Read(source) is { Length: > 0 } content)
        {
            var copy = folder.In(name);
            if (folder.Read(copy) != content && File.GetLastWriteTimeUtc(copy) > File.GetLastWriteTimeUtc(source))
            {
                _outdatedFiles.Add(new("PreparedFile", CheckStatus.Warning, $"{source} replaces {copy}, which was changed later",
                    $"to keep that change, copy it to {source} first"));
            }

            folder.Draft(copy, content);
        }
        else if (folder.Read(folder.In(name)).Length == 0 && name != BackupDraft.PassphraseFile)
        {
            throw At(position, $"{option} names {source}, which does not exist or is empty");
        }
    }

    /// <summary>The binder would resolve such a path against the cluster directory of this workstation.</summary>
    private void RefuseRelativeDirectories()
    {
        foreach (var entry in _tables.Named("nodes").SelectMany(table => table.Entries))
        {
            if (entry.Key.EndsWith("_directory", StringComparison.Ordinal) && entry.Value is ConfigValue.Text { Value: [not '/', ..] })
            {
                throw At(entry.KeyPosition, $"nodes.{entry.Key} must be an absolute path on the host");
            }
        }
    }

    /// <summary>An option without a default, which is needed before the file can be completed and bound.</summary>
    private string Require(ConfigTable? table, string section, string key, ConfigKind<string> kind)
    {
        if (table?.Find(key) is not { } value)
        {
            throw At(table?.Position ?? new(1, 1), $"{section}.{key} is missing; expected {kind.Expected}");
        }

        var reading = kind.Read(value, directory: null);
        return reading.IsValid ? reading.Value : throw At(value.Position, $"{section}.{key} is invalid; expected {kind.Expected}");
    }

    private PgClusterException At(SourcePosition position, string message) =>
        new(Reason.InvalidConfiguration, Invariant($"{Path}:{position.Line}:{position.Column}: {message}")) { Target = Path };
}
