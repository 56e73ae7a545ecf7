namespace PgCluster.Hosts;

/// <summary>What a prepared file adds to the setup of a new cluster.</summary>
internal sealed class PreparedSetup
{
    // Stands for the major version until the hosts are surveyed.
    private const int AnyVersion = 0;

    private readonly ClusterFolder _folder;

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public PreparedSetup(PreparedFile file, ClusterFolder folder)
    {
        _folder = folder;
        File = file;
        var blueprint = file.Blueprint(AnyVersion);
        if (blueprint.Nodes.Count < 2)
        {
            throw file.Error("a cluster needs a primary and a standby; list at least two [[nodes]]");
        }

        if (blueprint is { Nodes.Count: < 3, Witness: null, Ownership.OwnsEtcd: true })
        {
            throw file.Error("etcd needs three hosts to survive the loss of one; list three [[nodes]], or two and a table [[witnesses]]");
        }

        Config = file.Complete(folder, AnyVersion).Config;
        Checks = [.. PreparedChecks.OfNewCluster(Config, new ConfigDocument(blueprint.ToToml(), folder.ConfigFile).Config)];
    }

    public PreparedFile File { get; }

    /// <summary>The completed configuration, except for the major version in postgres.bin_directory.</summary>
    public ClusterConfig Config { get; }

    /// <summary>The mistakes that show without the hosts.</summary>
    public IReadOnlyList<PreflightCheck> Checks { get; }

    /// <summary>The arguments with those that the file replaces.</summary>
    /// <param name="arguments">Its Nodes are the ssh destinations of those hosts that ssh does not reach at their address.</param>
    public ClusterSetupRequest Complete(ClusterSetupRequest arguments)
    {
        var given = arguments.Nodes.Select(SshTarget.Parse).ToList();
        if (given.Find(target => HostRoles.Find(Config, target.Name ?? "") is null) is { } unknown)
        {
            throw new PgClusterException(
                Reason.InvalidArgument, $"'{unknown}' is not a host of {File.Path}; with -FromFile, write -Node as name=user@host");
        }

        if (arguments.FromBackup && !Config.Backup.IsEnabled)
        {
            throw File.Error("-FromBackup requires backup.repository");
        }

        return arguments with
        {
            Name = Config.Name,
            Nodes = [.. Config.Nodes.Select(node => DestinationOf(node.Name, node.Host))],
            Witness = Config.Witnesses.Select(witness => DestinationOf(witness.Name, witness.Host)).FirstOrDefault(),
            AllowFrom = Config.Postgres.AllowFrom,
            Database = Config.Postgres.Database,
            PostgresVersion = ChooseVersion(arguments.PostgresVersion),
            VirtualAddress = Config.VirtualAddress.IsEnabled ? Config.VirtualAddress.Ip : null,
            BackupRepository = Config.Backup.IsEnabled ? Config.Backup.Repository : null,
        };

        string DestinationOf(string name, string address)
        {
            var target = given.Find(one => name.Equals(one.Name, StringComparison.OrdinalIgnoreCase));
            return new SshTarget(name, target?.User, target?.Host ?? address).ToString();
        }
    }

    /// <summary>The survey of a host's disk, packages, addresses, locale and files.</summary>
    public string SurveyScript(string name)
    {
        var host = new HostRoles(Config, name);
        var onHost = host.Files.Select(file => file.Path).Where(path => !IsSupplied(path));
        var walDirectory = host.ServerDirectories is [.., var last] ? last : HostPlatform.Paths.PostgresHome;
        return HostScripts.SurveyNewHost(walDirectory, Config.Postgres.Packages)
            + HostScripts.SurveyPrepared(Config.Postgres.Locale)
            + HostScripts.SurveyFiles(onHost)
            + HostScripts.SurveyCertificate(_folder.OnHosts(Config.Certificate.CertFile))
            + HostScripts.SurveyStore(Config);
    }

    public IReadOnlyList<string> DirectoriesOf(string name) => new HostRoles(Config, name).ServerDirectories;

    /// <summary>Drafts the files that the prepared file names, and the passphrase of a new repository.</summary>
    public void DraftFiles(bool isRestore)
    {
        File.DraftFiles(_folder, Config);
        var passphrase = _folder.In(BackupDraft.PassphraseFile);
        if (Config.Backup.PassphraseFile == passphrase && _folder.Read(passphrase).Length == 0)
        {
            if (isRestore)
            {
                throw File.Error($"the backups need their passphrase; copy {BackupDraft.PassphraseFile} beside this file");
            }

            _folder.Draft(passphrase, ClusterFolder.NewSecret() + "\n");
        }
    }

    /// <summary>
    /// A repeated setup continues with the directory of the first. It takes the corrections of the file that a running cluster would take.
    /// </summary>
    /// <param name="completed">The file with the major version that the hosts are to get.</param>
    /// <param name="isInUse">True if the first setup has got far enough for applications to use the cluster.</param>
    public IEnumerable<PreflightCheck> Continue(ClusterConfig completed, bool isInUse)
    {
        var present = _folder.Config;
        var corrected = File.ApplyTo(_folder);
        var hasSameHosts = HostRoles.All(completed).Count() == HostRoles.All(present).Count();
        if (completed.Postgres.BinDirectory != present.Postgres.BinDirectory || !hasSameHosts)
        {
            return [Differs("its hosts or its version of PostgreSQL", "undo that change, or choose another folder with -Path")];
        }

        if (isInUse && corrected.Config != present)
        {
            var changed = string.Join(", ", ConfigChanges.Between(present, corrected.Config));
            return [Differs(changed, "apply the change with Update-PgCluster -FromFile")];
        }

        _folder.Document = corrected;
        return PreparedChecks.OfChange(present, corrected.Config);

        PreflightCheck Differs(string what, string remedy) => new(
            "SameCluster", CheckStatus.Failed, $"{_folder.ConfigFile} already exists, and differs in {what}", remedy,
            Reason.InvalidArgument);
    }

    /// <summary>True if the cluster directory gives the hosts this file.</summary>
    private bool IsSupplied(string path) =>
        _folder.NameOf(path) is { } name && (ClusterFolder.IsGenerated(name, Config) || _folder.Read(_folder.In(name)).Length > 0);

    /// <summary>The version of the argument or of postgres.bin_directory; null if neither chooses one.</summary>
    private int? ChooseVersion(int? argument)
    {
        if (File.BinDirectory is not { } directory)
        {
            return argument;
        }

        var twoDigitVersions = Enumerable.Range(10, 90);
        var version = twoDigitVersions.FirstOrDefault(major => HostPlatform.Paths.BinDirectoryOf(major) == directory.TrimEnd('/'));
        if (version == 0)
        {
            throw File.Error($"postgres.bin_directory must be that of a package, such as {HostPlatform.Paths.BinDirectoryOf(17)}");
        }

        if (argument is not null && argument != version)
        {
            throw File.Error(Invariant($"postgres.bin_directory is that of PostgreSQL {version}; omit it or -PostgresVersion"));
        }

        return version;
    }
}
