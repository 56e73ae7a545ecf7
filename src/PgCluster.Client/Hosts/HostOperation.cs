using System.Globalization;
using PgCluster.Adapters.Hosts;
using PgCluster.Engine.Rules;

namespace PgCluster.Client.Hosts;

/// <summary>
/// An operation that sets hosts up over ssh. No step is undone: every step can be repeated, so a second run continues the first.
/// </summary>
/// <param name="packages">The .deb files of pgcluster that may be installed, each named NAME_VERSION_ARCHITECTURE.deb.</param>
internal abstract class HostOperation(ClusterFolder folder, IReadOnlyList<string> packages, string why, string actor, TimeProvider time)
    : Operation(time, TimeSpan.Zero, why, actor)
{
    protected static readonly TimeSpan InstallTimeout = TimeSpan.FromMinutes(30);
    protected static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    protected ClusterFolder Folder => folder;

    protected HostNeeds NeedsFor(int? postgresVersion) => new(postgresVersion, [.. packages.Select(ArchitectureOf)], folder.Authority);

    protected SshHost Ssh(SshTarget target) => new(target, Time);

    /// <summary>Surveys a host for the paths that every setup needs unused, and for <paramref name="paths"/>.</summary>
    protected Task<HostSurvey> SurveyAsync(SshTarget target, IEnumerable<string> paths, CancellationToken cancellationToken) =>
        Ssh(target).SurveyAsync(["/etc/pgcluster/cluster.toml", .. paths], cancellationToken);

    protected async Task InstallAsync(HostSurvey host, HostNeeds needs, CancellationToken cancellationToken)
    {
        // The files of an earlier run were written after its installation had ended.
        if (needs.IsFromEarlierRun(host))
        {
            return;
        }

        var package = await File.ReadAllBytesAsync(packages.First(p => ArchitectureOf(p) == host.Architecture), cancellationToken);
        await Ssh(host.Target).UploadAsync(package, HostScripts.PackagePath, cancellationToken);
        string[] names =
        [
            string.Create(CultureInfo.InvariantCulture, $"postgresql-{needs.PostgresVersion}"), "dbus", "logrotate", "pgbackrest",
            .. needs.Pooler ? ["pgbouncer"] : (string[])[],
            .. needs.Etcd ? ["etcd-server", "etcd-client"] : (string[])[],
        ];
        await Ssh(host.Target).RunAsync(HostScripts.Install(names), cancellationToken);
    }

    protected Task CopyFilesAsync(HostSurvey host, CancellationToken cancellationToken) => Ssh(host.Target).RunAsync(
        string.Concat(
            folder.FilesOf(host.Name).Select(file => HostScripts.WriteFile("/etc/pgcluster/" + file.Name, file.Content, file.IsSecret))),
        cancellationToken);

    /// <summary>Repeats an attempt until it has no obstacle. After <paramref name="patience"/>, the last obstacle is the error.</summary>
    protected async Task UntilAsync(TimeSpan patience, Func<Task<PgClusterException?>> attempt, CancellationToken cancellationToken)
    {
        var began = Time.GetTimestamp();
        while (await TryAsync() is { } obstacle)
        {
            // The lock of an interrupted run expires after failover.lock_ttl.
            if (Time.GetElapsedTime(began) >= patience && obstacle.Reason != Reason.LockHeld)
            {
                throw obstacle;
            }

            await Task.Delay(PollInterval, Time, cancellationToken);
        }

        async Task<PgClusterException?> TryAsync()
        {
            try
            {
                return await attempt();
            }
            catch (PgClusterException e) when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum or Reason.AgentUnreachable)
            {
                return e;
            }
        }
    }

    /// <summary>The error of an operation that ran as a step of this one; null when it succeeded.</summary>
    protected static PgClusterException? ErrorOf(OperationReport report) => report.Outcome == OperationOutcome.Succeeded
        ? null
        : new PgClusterException(report.ErrorReason ?? Reason.RolledBack, report.Error ?? $"{report.Kind} had the outcome {report.Outcome}")
            {
                Remedy = report.Remedy,
            };

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report.Error is null ? report : report with
        {
            Outcome = OperationOutcome.NeedsOperator,
            Error = $"{report.Error.TrimEnd('.')}; run the same command again to continue",
        };
    }

    protected override async Task RecordAsync(OperationReport report)
    {
        // After a failure, the cluster may have no etcd yet.
        if (report.Outcome == OperationOutcome.Succeeded)
        {
            await using var cluster = ClusterConnection.Open(folder.ConfigFile);
            await cluster.RecordAsync(report);
        }
    }

    private static string ArchitectureOf(string package) => Path.GetFileNameWithoutExtension(package).Split('_')[^1];
}
