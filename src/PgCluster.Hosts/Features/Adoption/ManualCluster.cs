namespace PgCluster.Hosts;

/// <summary>A cluster whose agents were set up by hand, as the surveys of its hosts show it.</summary>
internal sealed class ManualCluster(IReadOnlyList<HostSurvey> surveys)
{
    private const string Name = "ManualCluster";

    // The variables that are no options of the configuration file.
    private static readonly string[] OwnVariables = ["PGCLUSTER_NODE", "PGCLUSTER_LOG_FORMAT", "PGCLUSTER_LOG_LEVEL"];

    /// <summary>The configuration of the first host that has one. <see cref="Check"/> requires the same of all.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public ConfigDocument Document => field ??= new(surveys.First(host => host.ConfigText.Length > 0).ConfigText, HostTexts.ConfigFile);

    public ClusterConfig Config => field ??= Document.Config;

    /// <summary>Each surveyed host that the configuration has.</summary>
    public IReadOnlyList<(HostRoles Roles, HostSurvey Survey)> Hosts =>
        [.. surveys.Where(survey => RolesOf(survey) is not null).Select(survey => (RolesOf(survey)!, survey))];

    public (HostRoles Roles, HostSurvey Survey) Primary => Hosts.First(host => host.Survey.Servers is [{ IsPrimary: true }]);

    /// <summary>True if pgcluster host setup has created every member of etcd, with its client certificates in the usual place.</summary>
    public bool HasOurEtcd
    {
        get
        {
            var members = Hosts.Where(host => host.Roles.RunsEtcd).ToList();
            var hasUsualLogin = Config.Etcd is { User: "", CertFile: $"{HostTexts.Folder}/etcd/host.pem" };
            return members.Count > 0 && hasUsualLogin && members.TrueForAll(host => new EtcdOwnership(host.Roles, host.Survey.Etcd).IsOurs);
        }
    }

    /// <summary>True if there are poolers, and pgcluster host setup has set up each of them.</summary>
    public bool HasOurPoolers =>
        Config.Poolers.Count > 0 && Hosts.All(host => host.Roles.Pooler is null || host.Survey.All("pooler_drop_in").Any());

    public IEnumerable<PreflightCheck> Check(ClusterSetupRequest request)
    {
        if (Config.Name != request.Name || request.File is not null)
        {
            yield return Failed($"these hosts have the configuration of cluster {Config.Name}, which is adopted as it is",
                "use that name, and omit -FromFile");
        }

        if (!Config.Manager.Has(ManagerCapability.ServerControl) || !Config.Tls.Enabled)
        {
            yield return Failed("the agents do not manage these servers, or have no [tls]", "only such a cluster can be adopted");
        }

        var declared = string.Join(", ", HostRoles.All(Config).Select(host => host.Name).Order(StringComparer.Ordinal));
        var listed = string.Join(", ", surveys.Select(survey => RolesOf(survey)?.Name ?? survey.Name).Order(StringComparer.Ordinal));
        if (declared != listed)
        {
            yield return Failed($"the cluster has the hosts {declared}, but -Node lists {listed}",
                "list every node, witness and separate pooler, as name=host where its name is not that of the host");
            yield break;
        }

        foreach (var check in surveys.SelectMany(FindDifferences))
        {
            yield return check;
        }

        var nodes = Hosts.Where(host => host.Roles.Node is not null).Select(host => host.Survey);
        yield return RunningServerChecks.OneCluster([.. nodes]).First();
    }

    private static PreflightCheck Failed(string evidence, string remedy) =>
        new(Name, CheckStatus.Failed, evidence, remedy, Reason.InvalidConfiguration);

    private HostRoles? RolesOf(HostSurvey survey) =>
        HostRoles.Find(Config, survey.Name) ?? HostRoles.All(Config).FirstOrDefault(host => host.Address == survey.Address);

    private IEnumerable<PreflightCheck> FindDifferences(HostSurvey survey)
    {
        if (HostRoles.Parse(survey.ConfigText, survey.Name) is not { } own)
        {
            yield return Failed($"{survey.Name} has no valid {HostTexts.ConfigFile}", "give it that of the other hosts");
        }
        else if (string.Join(", ", ConfigChanges.Between(Config, own.Config)) is { Length: > 0 } options)
        {
            yield return Failed($"the file of {survey.Name} differs from that of the first host in {options}",
                "give all hosts the same file, and run Update-PgDaemon");
        }

        if (string.Join(", ", survey.All("variable").Except(OwnVariables)) is { Length: > 0 } variables)
        {
            yield return Failed($"{HostTexts.Folder}/environment on {survey.Name} sets {variables}",
                "move those options to the configuration file");
        }
    }
}
