using System.Globalization;
using PgCluster.Adapters.Hosts;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Client.Hosts;

/// <summary>Takes hosts to a running cluster: with new servers, or with those that run on them.</summary>
internal sealed class ClusterSetup(ClusterSetupRequest request, TimeProvider time)
    : HostOperation(new ClusterFolder(request.Folder, time), request.Packages, request.Why, request.Actor, time)
{
    private static readonly TimeSpan ServicesStart = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan WarningsSettle = TimeSpan.FromSeconds(15);

    private HostSurvey[] _hosts = [];
    private ClusterBlueprint _blueprint = null!;

    public string ConfigFile => Folder.ConfigFile;

    public string PasswordFile => Folder.PasswordFile;

    /// <summary>What <c>Test-PgCluster</c> warned of at the end of the run.</summary>
    public IReadOnlyList<PreflightCheck> Warnings { get; private set; } = [];

    /// <summary>The application's libpq URI on this machine, after the run. The roles of an adopted cluster are not known here.</summary>
    public string ConnectionString => ClientConnectionString.Build(
        ClientDriver.Libpq, Folder.LoadConfig(),
        new ClientLogin(request.Database, request.Adopt ? null : ClusterBlueprint.ApplicationRole, Folder.CaFile))
        + (request.Adopt ? "" : "&passfile=" + string.Join('/', PasswordFile.Split('/').Select(Uri.EscapeDataString)));

    private string[] Names => [.. _hosts.Select(host => host.Name)];

    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>, <see cref="Reason.MissingProgram"/> without ssh.
    /// </exception>
    public async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        request.Verify();
        string[] paths =
        [
            HostTexts.EtcdDataDirectory(request.Name), "/etc/pgbouncer/pgbouncer.ini.template",
            .. request.Adopt ? (string[])[] : [ClusterBlueprint.DataDirectoryOf(request.Name)],
        ];
        _hosts = await Task.WhenAll(
            request.Nodes.Select(SshTarget.Parse).ToList().Select(target => SurveyAsync(target, paths, cancellationToken)));
        var kind = request.Adopt ? OperationKinds.AdoptHosts : OperationKinds.CreateHosts;
        return CreatePlan(new OperationPlan { Kind = kind, Cluster = request.Name, Checks = [.. Check()] }, AddSteps);
    }

    /// <summary>Each group of checks relies on those before it.</summary>
    private List<PreflightCheck> Check()
    {
        List<PreflightCheck> checks = [.. _hosts.Select(HostChecks.Access), .. CheckDistinct()];
        if (request.Adopt && ClusterConnection.IsSound(checks))
        {
            checks.AddRange(RunningServerChecks.OneCluster(_hosts));
        }

        if (request.Adopt && ClusterConnection.IsSound(checks))
        {
            var primary = _hosts.First(host => host.Servers[0].IsPrimary);
            checks.AddRange(RunningServerChecks.Adoptable(primary, request.Database, NeedsFor(null).IsFromEarlierRun(primary)));
        }

        if (ClusterConnection.IsSound(checks))
        {
            var version = request.Adopt ? _hosts[0].Servers[0].Version : request.PostgresVersion ?? _hosts[0].DefaultPostgresVersion;
            _blueprint = new(request.Name, request.Database, version ?? 0, request.AllowFrom, [.. _hosts.Select(NodeOf)], request.Adopt);
            checks.AddRange([.. _hosts.SelectMany(host => HostChecks.Run(host, NeedsOf(host))), .. CheckFolder()]);
        }

        return checks;
    }

    private IEnumerable<PreflightCheck> CheckDistinct() =>
        _hosts.SelectMany(host => new[] { host.Name, host.Address }.Distinct()).Append(ClusterBlueprint.Operator)
            .CountBy(word => word, StringComparer.OrdinalIgnoreCase).Where(word => word.Value > 1).Take(1)
            .Select(word => new PreflightCheck("HostsDistinct", CheckStatus.Failed, $"the name or address {word.Key} is used twice",
                "list each host once, and use name=host to give it a unique name", Reason.InvalidArgument));

    private IEnumerable<PreflightCheck> CheckFolder()
    {
        if (Folder.HasConfig && Folder.LoadConfig() is var known
            && !(known.Name == request.Name && known.Postgres.Database == request.Database
                && known.Postgres.BinDirectory.EndsWith(
                    ClusterBlueprint.BinDirectoryOf(_blueprint.PostgresVersion), StringComparison.Ordinal)
                && known.Postgres.AllowFrom.SequenceEqual(request.AllowFrom)
                && (known.Postgres.User == ClusterBlueprint.AgentRole) == request.Adopt
                && known.Nodes.Select(node => (node.Name, node.Host))
                    .SequenceEqual(_blueprint.Nodes.Select(node => (node.Name, node.Address)))))
        {
            yield return new("SameCluster", CheckStatus.Failed, $"{Folder.ConfigFile} already exists and does not match these arguments",
                "repeat the arguments of the first run, or choose another folder with -Path", Reason.InvalidArgument);
        }
    }

    private PlannedNode NodeOf(HostSurvey host) => request.Adopt && host.Servers[0] is var server
        ? new(host.Name, host.Address, server.Port, server.DataDirectory, server.SeparateConfigFile)
        : new(host.Name, host.Address, ClusterBlueprint.PostgresPort, ClusterBlueprint.DataDirectoryOf(request.Name), null);

    private HostNeeds NeedsOf(HostSurvey host) => NeedsFor(_blueprint.PostgresVersion == 0 ? null : _blueprint.PostgresVersion) with
    {
        Pooler = true,
        Etcd = _hosts.Take(ClusterBlueprint.EtcdMembers(_hosts.Length)).Contains(host),
        NewServerPort = request.Adopt ? null : ClusterBlueprint.PostgresPort,
    };

    private void AddSteps()
    {
        Step("folder", $"write the configuration, certificates and passwords to {Folder.Path}", null, StepTimeout, _ =>
        {
            Folder.Create(_blueprint, _hosts.Select(host => host.Target));
            return Task.FromResult("");
        });
        HostStep("install",
            string.Create(CultureInfo.InvariantCulture, $"install PostgreSQL {_blueprint.PostgresVersion}, PgBouncer, etcd and PgCluster"),
            InstallTimeout, (host, token) => InstallAsync(host, NeedsOf(host), token));
        HostStep("files", "copy the configuration, certificates and passwords to /etc/pgcluster", StepTimeout, CopyFilesAsync);
        if (request.Adopt)
        {
            HostStep(
                "access", $"create the superuser {ClusterBlueprint.AgentRole} and add pg_hba.conf entries for agents and poolers",
                StepTimeout, AdmitAsync);
        }

        HostStep("services", "configure and start etcd, PgBouncer and the agent (pgcluster host setup)", StepTimeout,
            (host, token) => Ssh(host.Target).RunAsync(HostScripts.Setup(host.Name, followsLogins: !request.Adopt), token));
        Step("initialize", request.Adopt ? "adopt the running servers without a restart" : "create the primary and its standbys",
            Names, InstallTimeout, token => ConnectedAsync(InitializeAsync, token));
        if (!request.Adopt)
        {
            Step("role", $"create the role {ClusterBlueprint.ApplicationRole} as the owner of {request.Database}", null, StepTimeout,
                token => ConnectedAsync(CreateApplicationRoleAsync, token));
        }

        Step("verify", "wait until Test-PgCluster passes", Names, StepTimeout, token => ConnectedAsync(VerifyAsync, token));
    }

    private void HostStep(string name, string text, TimeSpan timeout, Func<HostSurvey, CancellationToken, Task> action) =>
        Step(name, text, Names, timeout, async token =>
        {
            await AtOnce.EachAsync(Names, node => action(HostNamed(node), token));
            return "";
        });

    private Task<string> AdmitAsync(HostSurvey host, CancellationToken cancellationToken)
    {
        var (config, server, role) = (Folder.LoadConfig(), host.Servers[0], ClusterBlueprint.AgentRole);
        string[] addresses = [.. _hosts.Select(member => member.Address)];
        return Ssh(host.Target).RunAsync(
            (server.IsPrimary ? ServerScripts.CreateRole(server.Port, role, "SUPERUSER REPLICATION", Folder.PasswordOf(role)) : "")
            + ServerScripts.AddAccess(
                server.Port, addresses.Append("127.0.0.1").SelectMany(address => NewServerAccess.OfMember(config.Postgres, address)),
                addresses.Select(NewServerAccess.OfPooler))
            + ServerScripts.CopyUsersToPooler(server.Port, ProductionTemplate.AuthFile(config.Poolers[0])),
            cancellationToken);
    }

    private async Task<string> InitializeAsync(ClusterConnection cluster, CancellationToken cancellationToken)
    {
        var initialize = new InitializeRequest { New = !request.Adopt, Why = request.Why, Actor = Actor };
        await UntilAsync(ServicesStart, async () =>
        {
            if (await cluster.IsInitializedAsync(cancellationToken))
            {
                return null;
            }

            var operation = await cluster.PrepareAsync(initialize, cancellationToken);
            return operation.Plan.Refusal ?? ErrorOf(await operation.RunAsync(null, cancellationToken));
        }, cancellationToken);
        var nodes = await cluster.WaitForNodesAsync(null, NodeCondition.Ready, StepTimeout, null, cancellationToken);
        return $"{nodes.First(node => node.Role == NodeRole.Primary).Name} is the primary";
    }

    private async Task<string> CreateApplicationRoleAsync(ClusterConnection cluster, CancellationToken cancellationToken)
    {
        var (role, port) = (ClusterBlueprint.ApplicationRole, ClusterBlueprint.PostgresPort);
        var primary = (await cluster.GetClusterAsync(cancellationToken)).Primary
            ?? throw new PgClusterException(Reason.NoPrimary, "the cluster has no primary");
        await Ssh(HostNamed(primary).Target).RunAsync(
            ServerScripts.CreateRole(port, role, "", Folder.PasswordOf(role)) + ServerScripts.GiveDatabase(port, request.Database, role),
            cancellationToken);
        return $"the password of {role} is in {Folder.PasswordFile}";
    }

    /// <summary>Some warnings of a cluster that has just started end within seconds.</summary>
    private async Task<string> VerifyAsync(ClusterConnection cluster, CancellationToken cancellationToken)
    {
        var began = Time.GetTimestamp();
        await UntilAsync(ServicesStart, async () =>
        {
            var checks = await cluster.CheckAsync(cancellationToken);
            Warnings = [.. checks.Where(check => check.Status == CheckStatus.Warning)];
            var open = checks.FirstOrDefault(check => check.Status == CheckStatus.Failed)
                ?? (Time.GetElapsedTime(began) < WarningsSettle
                    ? Warnings.FirstOrDefault(w => w.Name != BackupCheckup.Configured)
                    : null);
            return open is null ? null : new PgClusterException(open.Reason, open.InOneLine());
        }, cancellationToken);
        return Warnings.Count == 0 ? "no warnings" : $"warnings: {string.Join(", ", Warnings.Select(check => check.Name))}";
    }

    private async Task<string> ConnectedAsync(
        Func<ClusterConnection, CancellationToken, Task<string>> action, CancellationToken cancellationToken)
    {
        await using var cluster = ClusterConnection.Open(Folder.ConfigFile);
        return await action(cluster, cancellationToken);
    }

    private HostSurvey HostNamed(string node) => _hosts.First(host => host.Name == node);
}
