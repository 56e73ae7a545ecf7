using System.Globalization;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Turns the nodes' <see cref="NodeInspection"/>s into checks. A node that was not inspected gives a warning, never a pass.
/// </summary>
internal static class InspectionChecks
{
    public const string Connection = "ReplicationConnection";

    private const string Files = "ConfigurationFiles";
    private const string Space = "DiskSpace";
    private const int MinimumFreePercent = 5;

    /// <summary>Every check of Test-PgCluster whose result depends on an inspection, also those of other classes.</summary>
    public static IReadOnlyList<string> Names { get; } =
    [
        Files, Connection, Space, "AgentConfiguration", "AgentStartsAtBoot", "CanBeCopied", "CanBeRewound", "NameResolution",
        "NoSecondStarter", "PurgeKeepsData", "ServerCanStart", "ServiceLetsGo", "StatusListener",
    ];

    /// <summary>The checks of Test-PgCluster.</summary>
    public static IEnumerable<PreflightCheck> Run(ClusterView view) =>
    [
        .. Judge(Files, view.Nodes, ConfigurationOf, FilesPassed), .. Connections(view, view.Nodes, target: null),
        .. DiskSpace(view.Nodes), .. NextStarts(view), .. view.Nodes.SelectMany(n => ReplacedProgram(view, n)),
        .. VersionChecks.Run(view), .. view.Nodes.SelectMany(FileAccessOf),
    ];

    /// <summary>
    /// The checks of a planned failover: the old primary has to start, and every other node has to reload and follow the target.
    /// </summary>
    /// <param name="target">The node to promote; null when there is none.</param>
    public static IEnumerable<PreflightCheck> OfFailover(ClusterView view, string? target, bool force)
    {
        // A problem does not block the failover with -Force, or if it is on a standby that is out of service.
        foreach (var nodes in view.Nodes.GroupBy(n => force || (n.Node.Suspended is not null && !n.IsRunningPrimary)))
        {
            var onlyWarns = nodes.Key;
            foreach (var check in Configuration(nodes).Concat(target is null ? [] : Connections(view, nodes, target)))
            {
                yield return onlyWarns && check.Status == CheckStatus.Failed ? check with { Status = CheckStatus.Warning } : check;
            }
        }
    }

    /// <summary>Whether these servers can reload their configuration and start again.</summary>
    public static IEnumerable<PreflightCheck> Configuration(IEnumerable<NodeObservation> nodes) =>
    [
        .. Judge(Files, nodes, ConfigurationOf, FilesPassed),
        .. nodes.Where(n => n.AcceptsConnections).SelectMany(n => NextStartChecks.Obstacles(n.Name, n.Inspection?.NextStart)),
    ];

    private static IEnumerable<PreflightCheck> FileAccessOf(NodeObservation node)
    {
        const string Remedy = "move them out of the data directory, or chown them to the PostgreSQL user and run chmod u+rw";
        if (node.Inspection?.UnreadableFiles is [_, ..] unreadable)
        {
            yield return new("CanBeCopied", CheckStatus.Failed,
                $"pg_rewind and base backups would fail, because PostgreSQL on {node.Name} cannot read {string.Join(", ", unreadable)}",
                Remedy, Reason.AccessDenied);
        }

        if (node.Inspection?.ReadOnlyFiles is [_, ..] readOnly)
        {
            yield return new("CanBeRewound", CheckStatus.Warning,
                $"a rejoin of {node.Name} would need a base backup, because pg_rewind cannot write {string.Join(", ", readOnly)}", Remedy);
        }
    }

    private static string FilesPassed(string names) => $"the configuration files of {names} have no errors";

    private static IEnumerable<PreflightCheck> NextStarts(ClusterView view)
    {
        var agentsStart = view.Manager.Has(ManagerCapability.ServerControl);
        (string, NextStart?)[] nodes =
            [.. view.Nodes.Where(n => n.AcceptsConnections && agentsStart).Select(n => (n.Name, n.Inspection?.NextStart))];
        return [.. NextStartChecks.Run(nodes, CheckStatus.Failed), .. NextStartChecks.Keepers(nodes)];
    }

    private static IEnumerable<PreflightCheck> ReplacedProgram(ClusterView view, NodeObservation node) =>
        (node.Postgres?.PendingSettings ?? [])
            .Where(setting => setting.Name == PendingSetting.Program)
            .Select(program => new PreflightCheck("PendingRestart", CheckStatus.Warning,
                $"{node.Name} still runs PostgreSQL {program.Value}, but the executable on disk is now "
                    + $"{program.NewValue ?? "an unknown version"}",
                view.Manager.Has(ManagerCapability.ServerControl)
                    ? "run Restart-PgClusterNode -PendingRestart"
                    : "restart the server through its cluster manager"));

    private static List<PreflightCheck> Connections(ClusterView view, IEnumerable<NodeObservation> nodes, string? target)
    {
        var upstreams = view.Nodes.Where(n => n.AcceptsConnections && (target is null || n.Name == target)).ToArray();
        return Judge(
            Connection,
            nodes.Where(n => view.Manager.Has(ManagerCapability.ReplicationControl) && upstreams.Any(u => u.Name != n.Name)),
            ConnectionsOf,
            names => $"{names} can open a replication connection to {target ?? "every other running node"}");
    }

    private static List<PreflightCheck> DiskSpace(IEnumerable<NodeObservation> nodes) =>
        Judge(Space, nodes, SpaceOf, names => $"the data and WAL file systems of {names} are at least {MinimumFreePercent}% free");

    /// <summary>
    /// The problems of each running node, or one passed check for all of them. Other checks report a server that is down.
    /// </summary>
    public static List<PreflightCheck> Judge(
        string name, IEnumerable<NodeObservation> nodes, Func<string, NodeInspection, IEnumerable<PreflightCheck>> problems,
        Func<string, string> passed)
    {
        var running = nodes.Where(n => n.AcceptsConnections).ToArray();
        var checks = running.SelectMany(n => n.Inspection is { } inspection
            ? problems(n.Name, inspection).Select(problem => problem with { Node = n.Name })
            : [NotInspected(name, n)]).ToList();
        return checks.Count > 0 || running.Length == 0
            ? checks
            : [new(name, CheckStatus.Passed, passed(string.Join(", ", running.Select(n => n.Name))))];
    }

    public static PreflightCheck NotInspected(string name, NodeObservation node) => new(
        name, CheckStatus.Warning, $"{node.Name} was not checked: {node.InspectionError ?? "its agent was not asked"}",
        Remedies.ForUnread("0.1.0"));

    private static IEnumerable<PreflightCheck> ConfigurationOf(string node, NodeInspection inspection)
    {
        foreach (var error in inspection.ConfigurationErrors)
        {
            yield return new(Files, CheckStatus.Failed, $"{node}: {error}",
                "correct the file and reload; until then the server cannot start, and it may ignore the reloads that a failover needs",
                Reason.InvalidConfiguration);
        }

        if (inspection.ConfigurationUnread is { } why)
        {
            yield return new(Files, CheckStatus.Warning, $"the configuration files of {node} were not checked completely: {why}",
                "correct that error; if permission is denied, the agent's role cannot read pg_file_settings or pg_hba_file_rules, and "
                    + "Get-Help about_PgGuide_existing has the GRANT statements");
        }
    }

    private static IEnumerable<PreflightCheck> ConnectionsOf(string node, NodeInspection inspection) => inspection.Connections
        .Where(trial => trial.Error is not null)
        .Select(trial => trial.Tried
            ? new PreflightCheck(Connection, CheckStatus.Failed, $"{node} could not stream from {trial.Node}: {trial.Error}",
                $"check pg_hba.conf and the certificate of {trial.Node}, and the password file and CA of {node}",
                Reason.InvalidConfiguration)
            : new(Connection, CheckStatus.Warning, $"the connection from {node} to {trial.Node} was not tested: {trial.Error}",
                $"test it on {node} as the server's user: psql 'host=… user=… replication=true' -c IDENTIFY_SYSTEM"));

    /// <summary>A size of 0 means that it could not be read. Directories with the same size are taken to share one file system.</summary>
    private static IEnumerable<PreflightCheck> SpaceOf(string node, NodeInspection inspection) => inspection.FileSystems
        .Where(f => f.Size == 0 || f.Available < f.Size / 100 * MinimumFreePercent)
        .DistinctBy(f => f.Size)
        .Select(f => new PreflightCheck(Space, CheckStatus.Warning, f.Size == 0
            ? $"{node}: the free space of {f.Directory} could not be read"
            : string.Create(
                CultureInfo.InvariantCulture,
                $"{node}: the file system of {f.Directory} has {f.Available >> 20} of {f.Size >> 20} MiB free"),
            "free some space, and check for inactive replication slots or a failing archive_command; "
                + "PostgreSQL stops when it cannot write WAL"));
}
