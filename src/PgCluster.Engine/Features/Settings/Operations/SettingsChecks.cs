using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Decides whether a change of settings may be rolled out.</summary>
internal static class SettingsChecks
{
    /// <summary>The check whose warning requires a confirmation.</summary>
    public const string Guarantees = "SettingGuarantees";

    /// <summary>
    /// A node that is down applies the change later, but an import needs every node, and an old agent would never apply it.
    /// </summary>
    public static IEnumerable<PreflightCheck> Nodes(SettingsSurvey survey, bool needsAll, string? primary, ClusterView view)
    {
        foreach (var (node, error) in survey.Unread)
        {
            if (error.Reason is Reason.NotSupportedHere or Reason.AccessDenied)
            {
                yield return new("SettingsAgent", CheckStatus.Failed, error.Message, error.Remedy ?? "upgrade the agent", error.Reason);
            }
            else if (view.ReservationOf(node) is { } reserved)
            {
                yield return new("SettingsAgent", needsAll ? CheckStatus.Failed : CheckStatus.Warning,
                    $"the change cannot be tested on {node}, which {reserved.Purpose}",
                    needsAll ? $"run {reserved.Command} first" : "before a rollback, reset the settings which that version lacks");
            }
            else if (needsAll || node == primary)
            {
                yield return new("SettingsAgent", CheckStatus.Failed, $"this change needs the configuration of {node}: {error.Message}",
                    "start the node (Start-PgClusterNode), or remove it from the cluster", error.Reason);
            }
            else
            {
                yield return new("SettingsAgent", CheckStatus.Warning, $"the change was not tested on {node}: {error.Message}",
                    "its agent applies the change before it next starts PostgreSQL");
            }
        }
    }

    public static IEnumerable<PreflightCheck> Trials(
        IReadOnlyDictionary<string, SettingsTrial> trials, IReadOnlyDictionary<string, PgClusterException> errors) =>
    [
        .. errors.Select(node => new PreflightCheck(
            "SettingsValid", CheckStatus.Failed, $"could not test the change on {node.Key}: {node.Value.Message}", "check the agent log",
            node.Value.Reason)),
        .. trials.GroupBy(node => (node.Value.Error, node.Value.Untested), node => node.Key).Select(nodes => nodes.Key switch
        {
            ({ } error, _) => new PreflightCheck(
                "SettingsValid", CheckStatus.Failed, $"on {Join(nodes)}: {error}", "correct the value or the host", Reason.InvalidArgument),
            (_, { } why) => new("SettingsValid", CheckStatus.Warning, $"the change was not tested completely on {Join(nodes)}: {why}",
                "the change is rolled back if a server does not start"),
            _ => new("SettingsValid", CheckStatus.Passed, $"a temporary server starts and accepts a login on {Join(nodes)}"),
        }),
    ];

    public static IEnumerable<PreflightCheck> Values(SettingsSurvey survey, SettingsProposal proposal, IReadOnlyList<SettingChange> changes)
    {
        var effective = changes.Where(change => change.Action != SettingAction.None).ToArray();
        return
        [
            .. Import(survey, proposal),
            .. changes.Where(change => change.OverruledBy is not null).Select(change => Overruled(change, proposal)),
            .. effective.Select(change => Needed(change, survey)).OfType<PreflightCheck>(),
            .. effective.Select(change => (change.Name, change.NewValue)).Distinct()
                .Where(change => SettingPolicy.Risk(change.Name, change.NewValue) is not null).Select(change => new PreflightCheck(
                    Guarantees, CheckStatus.Warning,
                    $"with {change.Name} = {change.NewValue}, {SettingPolicy.Risk(change.Name, change.NewValue)}")),
        ];
    }

    /// <summary>PostgreSQL accepts every name with a dot, so a mistyped one has no effect.</summary>
    public static IEnumerable<PreflightCheck> CustomNames(SettingsProposal proposal, IReadOnlyDictionary<string, SettingsTrial> trials) =>
        proposal.Requested.Where(name => trials.Values.Any(trial => trial.Settings?.GetValueOrDefault(name) is { Type: null }))
            .Select(name => new PreflightCheck(
                "SettingKnown", CheckStatus.Warning, $"no loaded module defines {name}, so its name and value were not checked"));

    public static IEnumerable<PreflightCheck> Edits(ClusterView view, SettingsProposal proposal) =>
        from node in view.Nodes
        from file in node.Settings?.EditedFiles ?? []
        where IsReplaced(file, node.Settings!, proposal)
        select new PreflightCheck(
            "SettingsEdited", CheckStatus.Warning, $"{file} was edited on {node.Name}, and will be replaced",
            $"a copy is kept as {file}.before-pgcluster");

    /// <summary>The checks of Test-PgCluster; none while the cluster manages no settings.</summary>
    public static IEnumerable<PreflightCheck> Checkup(ClusterView view)
    {
        var nodes = view.Nodes.Where(node => node.AcceptsConnections).ToArray();
        if (nodes.Max(node => node.Settings?.Revision) is not { } revision)
        {
            return [];
        }

        var managesMaps = nodes.Any(node => node.Settings?.MapFile is not null);
        PreflightCheck[] problems =
        [
            .. nodes.Where(node => node.Settings?.Error is not null || (IsBehind(node.Settings) && view.Lock is null))
                .Select(node => new PreflightCheck("ClusterSettings", CheckStatus.Failed,
                    $"{node.Name} does not have the cluster's settings: "
                        + $"{node.Settings?.Error ?? "its agent is too old, or has not applied them yet"}",
                    "run Compare-PgClusterSetting, and check the agent log", Reason.InvalidConfiguration)),
            .. nodes.SelectMany(node => (node.Settings?.EditedFiles ?? []).Select(file => new PreflightCheck(
                "ClusterSettings", CheckStatus.Warning, $"{file} was edited on {node.Name}",
                "repeat the change with Set-PgClusterSetting or Add-PgClusterAccess, which replaces the file"))),
        ];
        return problems.Length > 0 ? problems
            : [new("ClusterSettings", CheckStatus.Passed,
                string.Create(CultureInfo.InvariantCulture, $"the nodes have revision {revision} of the settings"))];

        // An agent of version 0.4.0 reports a revision without writing its maps.
        bool IsBehind(SettingsStatus? status) => status?.Revision != revision || (managesMaps && status.MapFile is null);
    }

    private static bool IsReplaced(string file, SettingsStatus status, SettingsProposal proposal)
    {
        if (file == status.MapFile)
        {
            return proposal.WritesUserMaps;
        }

        return proposal.WritesAccess || file.EndsWith("/pgcluster.conf", StringComparison.Ordinal);
    }

    private static IEnumerable<PreflightCheck> Import(SettingsSurvey survey, SettingsProposal proposal)
    {
        if (survey.StoreIsBehind)
        {
            yield return new("SettingsImport", CheckStatus.Warning, "the nodes have newer settings than etcd, so they are imported again");
        }

        if (proposal is { Fallback.Settings: null, Before.Settings: { } imported })
        {
            yield return new("SettingsImport", CheckStatus.Warning, string.Create(
                CultureInfo.InvariantCulture,
                $"the cluster imports {imported.Entries().Count()} values from the nodes' files, and they will overrule postgresql.conf"));

            // Report the settings that differ between the nodes. The candidates are those imported for single nodes, the standby limits,
            // and those that ALTER SYSTEM overrules on some node.
            foreach (var name in imported.Nodes.Values.SelectMany(values => values.Keys).Union(StandbyLimits.Names)
                .Union(imported.Cluster.Keys.Where(
                    name => survey.Servers.Values.Any(s => s.Settings.GetValueOrDefault(name)?.Source == SettingSource.AlterSystem)))
                .Order(StringComparer.Ordinal))
            {
                var values = survey.Servers.ToLookup(
                    node => SettingSecrets.Show(name, node.Value.Settings.GetValueOrDefault(name)?.Value ?? ""), node => node.Key);
                if (values.Count > 1)
                {
                    yield return new("SettingsImport", CheckStatus.Warning,
                        $"{name} differs: {string.Join("; ", values.Select(value => $"'{value.Key}' on {Join(value)}"))}",
                        "each node keeps its value") { Objects = [name] };
                }
            }
        }
    }

    private static PreflightCheck Overruled(SettingChange change, SettingsProposal proposal) => change.OverruledBy == SettingSource.Node
        ? new("SettingOverruled", CheckStatus.Warning, $"{change.Node} keeps its own value of {change.Name}",
            $"run Reset-PgClusterSetting {change.Name} -Node {change.Node}")
        : new("SettingOverruled",
            proposal.Next.Settings!.For(change.Node).ContainsKey(change.Name) ? CheckStatus.Failed : CheckStatus.Warning,
            $"postgresql.auto.conf overrules {change.Name} on {change.Node}", $"run ALTER SYSTEM RESET {change.Name} on {change.Node}");

    /// <summary>
    /// Fails for a value that is too low for the cluster's present slots, prepared transactions, nodes or sessions; otherwise null. The
    /// trial on a temporary server cannot show that, because that server has none of them.
    /// </summary>
    private static PreflightCheck? Needed(SettingChange change, SettingsSurvey survey)
    {
        var servers = survey.Servers.Values;
        var (needed, what) = change.Name switch
        {
            "max_replication_slots" => (servers.Max(server => server.Slots), "replication slots"),
            "max_prepared_transactions" => (servers.Max(server => server.PreparedTransactions), "prepared transactions"),
            "max_wal_senders" => (survey.Servers.Count + survey.Unread.Count, "nodes"),
            "max_connections" => (servers.Max(server => server.Logins.Where(l => l.Database is not null).Sum(l => l.Sessions)), "sessions"),
            _ => (0, ""),
        };
        var problem = (change.Name, change.NewValue) switch
        {
            ("wal_level", "minimal") => "replication needs at least replica",
            ("wal_level", "replica") when survey.Servers[change.Node].LogicalSlots > 0 => "the node has logical replication slots",
            _ when needed > 0 && int.TryParse(change.NewValue, CultureInfo.InvariantCulture, out var value) && value < needed =>
                string.Create(CultureInfo.InvariantCulture, $"the cluster has {needed} {what}"),
            _ => null,
        };
        return problem is null ? null : new(
            "SettingSufficient", CheckStatus.Failed, $"{change.Name} = {change.NewValue} is too low on {change.Node}: {problem}",
            "choose a higher value", Reason.InvalidArgument);
    }

    private static string Join(IEnumerable<string> names) => string.Join(", ", names);
}
