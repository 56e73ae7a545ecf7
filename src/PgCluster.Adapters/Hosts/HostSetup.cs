using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Rules;

namespace PgCluster.Adapters.Hosts;

/// <summary>
/// Configures and starts the services of one Debian or Ubuntu host. The plan has only the steps that the host lacks, so the operation
/// can be repeated. It never stops PostgreSQL, and it keeps settings of etcd and PgBouncer that exist.
/// </summary>
internal sealed class HostSetup(HostRoles host, string actor, TimeProvider time) : Operation(time, StepTimeout, "", actor)
{
    private const string AgentUnit = "pgcluster-supervise.service";
    private const string EtcdSettingsFile = "/etc/default/etcd";
    private const string EnvironmentFile = "/etc/pgcluster/environment";
    private const string PgBouncer = "/usr/sbin/pgbouncer";

    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(5);

    private readonly Systemctl _systemd = new(time);
    private readonly List<(string Name, string Text, Func<CancellationToken, Task> Run)> _changes = [];

    /// <summary>True to give a new pooler the roles, databases and access rules of the primary.</summary>
    public bool FollowsLogins { get; init; }

    public async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var judged =
            new OperationPlan { Kind = OperationKinds.HostSetup, Cluster = host.Config.Name, Node = host.Node.Name, Checks = [.. Check()] };
        if (judged.Refusal is null)
        {
            await FindChangesAsync(OsAccount.Find("postgres")!, cancellationToken);
        }

        return CreatePlan(
            judged,
            () => _changes.ForEach(change => Step(change.Name, change.Text, [host.Node.Name], StepTimeout, async token =>
            {
                await change.Run(token);
                return "";
            })));
    }

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);

        // No step has an undo.
        return report.Outcome == OperationOutcome.RolledBack ? report with { Outcome = OperationOutcome.NeedsOperator } : report;
    }

    // The host may have no etcd to record it in yet.
    protected override Task RecordAsync(OperationReport report) => Task.CompletedTask;

    private IEnumerable<PreflightCheck> Check()
    {
        if (!OsAccount.IsRoot || !Systemctl.IsRunning)
        {
            yield return OsAccount.IsRoot
                ? new(
                    "Systemd", CheckStatus.Failed, "systemd is not running on this host", "set up the services manually",
                    Reason.NotSupportedHere)
                : new(
                    "Root", CheckStatus.Failed, "the setup needs root privileges to write to /etc and to start services",
                    "run pgcluster host setup as root", Reason.AccessDenied);
            yield break;
        }

        (string Package, bool IsMissing)[] packages =
        [
            ("postgresql", OsAccount.Find("postgres") is null),
            ("pgbouncer", host.Pooler is not null && !File.Exists(PgBouncer)),
            ("etcd-server", host.RunsEtcd && OsAccount.Find("etcd") is null),
            ("pgbackrest", host.Config.Backup.IsEnabled && !PgBackRest.IsInstalled),
        ];
        var missing = string.Join(' ', packages.Where(p => p.IsMissing).Select(p => p.Package));
        yield return missing.Length == 0
            ? new("Packages", CheckStatus.Passed, "the required packages are installed")
            : new(
                "Packages", CheckStatus.Failed, $"required packages are not installed: {missing}", $"run apt install {missing}",
                Reason.MissingProgram);

        var (etcd, tls) = (host.Config.Etcd, host.Config.Tls);
        string[] named =
            [etcd.CaFile, etcd.CertFile, etcd.KeyFile, tls.CaFile, tls.CertFile, tls.KeyFile, host.Config.Postgres.PasswordFile];
        yield return Array.Find(named, file => file.Length > 0 && !File.Exists(file)) is { } absent
            ? new("Files", CheckStatus.Failed, $"{absent} does not exist", "copy the file to this host", Reason.InvalidConfiguration)
            : new("Files", CheckStatus.Passed, "all configured certificate and password files exist");

        if (host.Node.DataDirectory.Length == 0)
        {
            yield return new(
                "DataDirectory", CheckStatus.Failed, $"node {host.Node.Name} has no data_directory",
                "set data_directory in its [[nodes]] entry", Reason.InvalidConfiguration);
        }

        if (NeedsEtcdSettings
            && (host.EtcdMembers[host.Node.Name].Scheme != Uri.UriSchemeHttps || etcd.CaFile.Length == 0 || etcd.CertFile.Length == 0))
        {
            yield return new("EtcdTls", CheckStatus.Failed, "etcd would accept clients without a certificate",
                "use https endpoints and set etcd.ca_file, etcd.cert_file and etcd.key_file, or configure etcd manually",
                Reason.InvalidConfiguration);
        }

        if (host.Pooler is { } pooler && OsAccount.Find("postgres") is { } postgres
            && new PoolerFiles(host.Config, pooler, postgres) is { AreCreated: false } files)
        {
            if (files.WouldReplaceDatabases)
            {
                yield return new(
                    "PoolerUnused", CheckStatus.Failed,
                    $"{pooler.ConfigFile} already defines databases, and the proxy would overwrite the file",
                    $"create the template {pooler.TemplateFile} from that file");
            }

            if (host.Config.Postgres.AllowFrom.Count == 0 && !FollowsLogins)
            {
                yield return new(
                    "AllowFrom", CheckStatus.Failed, "PgBouncer would reject all clients, because postgres.allow_from is empty",
                    "set postgres.allow_from to the networks of the applications",
                    Reason.InvalidConfiguration);
            }
        }
    }

    private bool NeedsEtcdSettings =>
        host.RunsEtcd
        && !DurableFile.ReadOrEmpty(EtcdSettingsFile).Split('\n').Any(line => line.StartsWith("ETCD_", StringComparison.Ordinal));

    private async Task FindChangesAsync(OsAccount postgres, CancellationToken cancellationToken)
    {
        if (NeedsEtcdSettings)
        {
            var (etcd, owner) = (host.Config.Etcd, OsAccount.Find("etcd"));
            Configure("etcd", "etcd.service",
            [
                Copy(etcd.CaFile, "ca.pem"), Copy(etcd.CertFile, "host.pem"), Copy(etcd.KeyFile, "host.key"),
                new(EtcdSettingsFile, HostTexts.EtcdSettings(host)),
            ]);

            HostFile Copy(string file, string name) =>
                new($"{HostTexts.EtcdFolder}/{name}", DurableFile.ReadOrEmpty(file, postgres), owner);
        }

        if (host.Pooler is { } pooler && new PoolerFiles(host.Config, pooler, postgres) is { AreCreated: false } files)
        {
            // "PgBouncer 1.18.0", then its libraries.
            var version = await ProgramRunner.RunCheckedAsync(
                new(PgBouncer, ["--version"]), Reason.MissingProgram, StepTimeout, Time, cancellationToken);
            Configure("pooler", "pgbouncer.service", files.Generate(version.Split(' ', '\n')[1], FollowsLogins));
        }

        var agent = await _systemd.ShowAsync(AgentUnit, cancellationToken);
        HostFile?[] unitFiles =
        [
            HostFile.DropIn(AgentUnit, HostTexts.AgentUnit(host.Node)),
            host.RunsEtcd ? HostFile.DropIn("etcd.service", HostTexts.EtcdUnit) : null,
            host.Pooler is null ? null : HostFile.DropIn("pgbouncer.service", HostTexts.PoolerUnit),

            // A host that has run an agent keeps its log format.
            agent.IsEnabled || agent.IsActive || File.Exists(EnvironmentFile)
                ? null
                : new HostFile(EnvironmentFile, HostTexts.AgentEnvironment),
        ];
        if (unitFiles.OfType<HostFile>().Where(file => !file.IsCurrent).ToList() is [_, ..] outdated)
        {
            Configure("units", null, outdated);
        }

        if (DebianCluster.Find(host.Node.DataDirectory) is { } debian && new DebianStarter(debian, _systemd) is var starter
            && await starter.IsArmedAsync(cancellationToken))
        {
            _changes.Add(
                ("disarm", $"mask {debian.Unit} and set its start.conf to manual; a running server keeps running", starter.DisarmAsync));
        }

        var states = await Task.WhenAll(host.Units.Select(unit => _systemd.ShowAsync(unit, cancellationToken)));
        if (_changes.Count > 0 || !states.All(state => state is { IsEnabled: true, IsActive: true }))
        {
            _changes.Add(("services", $"enable and start {string.Join(", ", host.Units)}", StartServicesAsync));
        }
    }

    /// <param name="stopFirst">A unit that may run with its package's defaults; null for none.</param>
    private void Configure(string step, string? stopFirst, IReadOnlyList<HostFile> files) =>
        _changes.Add((step, $"write {string.Join(", ", files.Select(file => file.Path))}", async token =>
        {
            await (stopFirst is null ? Task.CompletedTask : _systemd.ChangeAsync(["stop", stopFirst], token));
            foreach (var file in files)
            {
                file.Write();
            }
        }));

    private async Task StartServicesAsync(CancellationToken cancellationToken)
    {
        // The proxy replaces PgBouncer's configuration by a new file in the same folder.
        if (host.Pooler is { } pooler)
        {
            OsAccount.Find("postgres")!.Own(Path.GetDirectoryName(pooler.ConfigFile)!);
        }

        // Both commands also reload systemd's configuration.
        await _systemd.ChangeAsync(["unmask", .. host.Units], cancellationToken);
        await _systemd.ChangeAsync(["enable", "--now", .. host.Units], cancellationToken);
    }
}
