using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Membership;

/// <summary>Decides whether a streaming cluster may be taken under management without a restart of any server.</summary>
internal static class AdoptionChecks
{
    /// <summary>From this version on a reload is enough for primary_conninfo.</summary>
    private const int ReloadableConnection = 130000;

    public static OperationPlan Assess(InitializeFacts facts)
    {
        var primaries = RunningPrimaries(facts);
        var remedy = facts.Identity is { } identity && primaries.Any(n => identity.IsForeign(n.Survey!.Server.SystemIdentifier))
            ? "the primary has another system identifier; after a restore or pg_upgrade, run Initialize-PgCluster -Replace"
            : "there is nothing to do; run Test-PgCluster to check it";
        return Assess(
            facts, OperationKinds.Initialize,
            [
                .. InitializeChecks.Store(facts, remedy), .. InitializeChecks.Agents(facts),
                .. OnePrimary([.. primaries.Select(p => p.Name)]), .. OneSystem(facts),
            ]);
    }

    /// <summary>The plan with the checks that every adoption has, after the given ones.</summary>
    public static OperationPlan Assess(InitializeFacts facts, string kind, IEnumerable<PreflightCheck> first)
    {
        var primary = RunningPrimaries(facts) is [var only] ? only.Node : null;
        PreflightCheck[] checks =
        [
            .. first, .. Standbys(facts, primary), .. Names(facts, primary), .. Cascades(facts, primary),
            .. CheckSynchronousNames(facts, primary),
            .. Successors(facts, primary), .. AdoptedSlots.Checks(facts, primary?.Name), .. Settings(facts), .. Access(facts),
            .. InitializeChecks.Services(facts), .. InitializeChecks.OtherManagers(facts),
        ];
        return new OperationPlan
        {
            Kind = kind, Cluster = facts.Config.Name, From = primary?.Name, To = primary?.Name,
            Revision = facts.Store.Revision, Checks = checks,
        };
    }

    public static SurveyedNode[] RunningPrimaries(InitializeFacts facts) =>
        [.. facts.Nodes.Where(n => n.Survey?.Server is { Role: NodeRole.Primary, State: NodeState.Running })];

    /// <summary>The nodes whose data directory is not empty, by system identifier.</summary>
    private static ILookup<string, string> Systems(InitializeFacts facts) =>
        facts.Nodes.Where(n => n.Survey is { Server.Data: not DataDirectoryState.Empty })
            .ToLookup(n => n.Survey!.Server.SystemIdentifier ?? "unknown", n => n.Name);

    public static IEnumerable<PreflightCheck> OnePrimary(string[] primaries)
    {
        yield return primaries switch
        {
            [var only] => new("OnePrimary", CheckStatus.Passed, $"{only} runs as the primary"),
            [] => new(
                "OnePrimary", CheckStatus.Failed, "no node runs as a primary",
                "start the primary manually; PgCluster cannot know which node that is", Reason.NoPrimary),
            _ => new(
                "OnePrimary", CheckStatus.Failed, $"{string.Join(" and ", primaries)} run as primaries",
                "stop the server that should not be the primary, and rebuild it as a standby", Reason.SplitBrain),
        };
    }

    public static IEnumerable<PreflightCheck> OneSystem(
        InitializeFacts facts, string remedy = "remove the nodes that belong to another cluster from the configuration")
    {
        var systems = Systems(facts);
        yield return systems.Count <= 1
            ? new("OneSystem", CheckStatus.Passed, $"every server has system identifier {systems.FirstOrDefault()?.Key}")
            : new(
                "OneSystem", CheckStatus.Failed,
                "the system identifiers differ: " + string.Join("; ", systems.Select(s => $"{string.Join(", ", s)}: {s.Key}")),
                remedy, Reason.ForeignServer);
    }

    private static IEnumerable<PreflightCheck> Standbys(InitializeFacts facts, NodeConfig? primary)
    {
        var server = facts.Nodes.FirstOrDefault(n => n.Name == primary?.Name)?.Survey?.Server;
        foreach (var (node, survey) in facts.Nodes.Where(n => n.Name != primary?.Name && n.Survey is { Server.Role: not NodeRole.Primary })
            .Select(n => (n, n.Survey!)))
        {
            yield return survey.Server switch
            {
                { State: NodeState.Running } standby when server is null || standby.Timeline == server.Timeline =>
                    new("StandbyStreams", CheckStatus.Passed, $"{node.Name} streams from {standby.UpstreamAddress} as {survey.StreamsAs}"),
                { State: NodeState.Running } standby => new("StandbyStreams", CheckStatus.Failed,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{node.Name} is on timeline {standby.Timeline}, but the primary is on {server.Timeline}"),
                    "set up streaming from the primary first", Reason.PostgresUnavailable),
                { State: NodeState.Stopped or NodeState.Crashed } => new(
                    "StandbyStreams", CheckStatus.Failed, $"{node.Name} is not running: {survey.Server.Evidence}", "start the server",
                    Reason.PostgresUnavailable),
                { Data: DataDirectoryState.Empty } => new(
                    "StandbyStreams", CheckStatus.Warning, $"{node.Name} has no server yet",
                    "its agent takes a base backup of the primary as soon as the cluster is initialized"),
                _ => new(
                    "StandbyStreams", CheckStatus.Failed, $"{node.Name} is {survey.Server.State}: {survey.Server.Evidence}",
                    "set up streaming from the primary first", Reason.PostgresUnavailable),
            };
        }
    }

    /// <summary>
    /// The standbys whose primary_conninfo the adoption changes. Either their application_name is not their node's name, or their upstream
    /// is neither the primary's configured address nor that of a node in their replicate_from.
    /// </summary>
    public static IEnumerable<SurveyedNode> Renamed(InitializeFacts facts, NodeConfig? primary) => facts.Nodes.Where(n =>
        n.Name != primary?.Name && n.Survey is { Server: { Role: NodeRole.Standby, State: NodeState.Running } } survey
        && (survey.StreamsAs != n.Name || HasUnexpectedUpstream(facts.Config, n.Node, survey.Server, primary)));

    private static bool HasUnexpectedUpstream(ClusterConfig config, NodeConfig node, PostgresStatus standby, NodeConfig? primary)
    {
        // Without a single primary, no upstream is known to be wrong.
        if (primary is null || standby.UpstreamAddress == AddressOf(primary))
        {
            return false;
        }

        return !config.Nodes.Any(other => node.ReplicateFrom.Contains(other.Name) && AddressOf(other) == standby.UpstreamAddress);
    }

    private static IEnumerable<PreflightCheck> Names(InitializeFacts facts, NodeConfig? primary)
    {
        var renamed = Renamed(facts, primary).ToArray();
        var old = renamed.Where(n => n.Survey!.VersionNumber < ReloadableConnection).ToArray();
        yield return old.Length > 0
            ? new("StreamingNames", CheckStatus.Failed,
                $"{string.Join(", ", old.Select(n => $"{n.Name} streams as {n.Survey!.StreamsAs} from {n.Survey.Server.UpstreamAddress}"))}"
                    + ", and before PostgreSQL 13 a change of primary_conninfo needs a restart",
                "in primary_conninfo, set application_name to the node name and host to the primary's configured host, then restart")
            : new("StreamingNames", CheckStatus.Passed, renamed.Length == 0
                ? "every standby streams from the primary with its node name as application_name"
                : string.Join(
                    ", ", renamed.Select(n => $"{n.Name} streams as {n.Survey!.StreamsAs} from {n.Survey.Server.UpstreamAddress}"))
                    + "; adoption sets the node name and the configured host in primary_conninfo, with a reload");
    }

    /// <summary>Warns about a cascade that the configuration does not declare.</summary>
    private static IEnumerable<PreflightCheck> Cascades(InitializeFacts facts, NodeConfig? primary)
    {
        if (facts.Nodes.FirstOrDefault(n => n.Name == primary?.Name)?.Survey?.Server is not { } server)
        {
            yield break;
        }

        // An unexpected upstream address may only be another address of the primary, which then lists the standby in pg_stat_replication.
        // The standby cascades if the address is that of another node, or if the primary does not list it.
        var cascaded = Renamed(facts, primary)
            .Where(n => n.Survey!.Server.UpstreamAddress is { } upstream && upstream != AddressOf(primary!)
                && (facts.Nodes.Any(o => AddressOf(o.Node) == upstream) || server.Standbys.All(s => s.Name != n.Survey.StreamsAs)))
            .ToArray();
        yield return cascaded.Length == 0
            ? new("NoCascade", CheckStatus.Passed, "every standby streams from the primary, or as nodes.replicate_from says")
            : new("NoCascade", CheckStatus.Warning,
                $"{string.Join(", ", cascaded.Select(n => $"{n.Name} streams from {n.Survey!.Server.UpstreamAddress}"))}, not from the "
                    + $"primary; after adoption, these nodes stream directly from {primary!.Name}",
                "set replicate_from for these nodes to keep the cascade, or make sure that the primary and its network can serve them");
    }

    private static string AddressOf(NodeConfig node) => $"{node.Host}:{node.Port.ToString(CultureInfo.InvariantCulture)}";

    /// <summary>Checks that the synchronous standbys still match synchronous_standby_names after they are renamed.</summary>
    private static IEnumerable<PreflightCheck> CheckSynchronousNames(InitializeFacts facts, NodeConfig? primary)
    {
        if (facts.Nodes.FirstOrDefault(n => n.Name == primary?.Name)?.Survey?.Server is not { } server)
        {
            yield break;
        }

        var list = SynchronousList.Parse(server.SynchronousStandbyNames);
        string[] known = [.. facts.Config.Nodes.Select(n => n.Name).Where(n => n != primary!.Name && list.Names(n))];
        string[] unknownNames =
        [
            .. list.Standbys.Where(
                s => s != "*" && facts.Config.Nodes.All(n => !string.Equals(n.Name, s, StringComparison.OrdinalIgnoreCase)))
        ];
        var wanted = new SynchronousList(
            list.Method, list.Count,
            [.. list.Standbys, .. facts.Config.Nodes.Select(n => n.Name).Where(n => n != primary!.Name && !list.Names(n))]);

        // After the adoption, each standby streams under its node name. Enough of those names must then be in the list.
        var canCommit = list.Count == 0 || list.Names("*") || known.Length >= list.Count;
        yield return canCommit
            ? new("SynchronousNames", unknownNames.Length == 0 ? CheckStatus.Passed : CheckStatus.Warning,
                list.Count == 0 ? "replication is asynchronous" : $"synchronous_standby_names is {server.SynchronousStandbyNames}",
                unknownNames.Length == 0 ? "" : $"remove {string.Join(", ", unknownNames)} from the setting; no node has that name")
            : new("SynchronousNames", CheckStatus.Failed,
                $"synchronous_standby_names is {server.SynchronousStandbyNames}, which lists too few node names: "
                    + "commits would hang once the standbys stream under their node names",
                $"on {primary!.Name}, first run ALTER SYSTEM SET synchronous_standby_names = '{wanted.Text}'; SELECT pg_reload_conf()");
    }

    /// <summary>
    /// Checks each standby's own synchronous_standby_names, which applies after its promotion. Patroni sets it on the primary only.
    /// </summary>
    private static IEnumerable<PreflightCheck> Successors(InitializeFacts facts, NodeConfig? primary) =>
        facts.Nodes.FirstOrDefault(n => n.Name == primary?.Name)?.Survey?.Server is not { } server ? [] : facts.Nodes
            .Where(n => n is { Node.NoFailover: false, Survey.Server: { Role: NodeRole.Standby, State: NodeState.Running } })
            .Select(n => TargetSynchronousCheck.Run(
                facts.Config.Synchronous.Mode, server.SynchronousStandbyNames, n.Name, n.Survey!.Server.SynchronousStandbyNames,
                facts.Nodes.Select(o => o.Name)))
            .OfType<PreflightCheck>();

    private static IEnumerable<PreflightCheck> Settings(InitializeFacts facts)
    {
        var running = facts.Nodes.Where(n => n.Survey is { VersionNumber: > 0 }).Select(n => (n.Name, Survey: n.Survey!)).ToArray();
        foreach (var (name, survey) in running.Where(n => n.Survey.Server.CopyObstacle is not null).Select(n => (n.Name, n.Survey)))
        {
            yield return new(
                "CanBeCopied", CheckStatus.Warning, $"{name} cannot be reinitialized from a base backup: {survey.Server.CopyObstacle}",
                "fix that first; until then, a node that cannot replicate or be rewound needs an operator");
        }

        foreach (var rights in running.Where(n => n.Survey.MissingRights is { Count: > 0 })
            .ToLookup(n => string.Join(", ", n.Survey.MissingRights!), n => n.Name))
        {
            yield return new("AgentRights", CheckStatus.Warning,
                $"SQL role {facts.Config.Postgres.User} is not a superuser on {string.Join(", ", rights)} and lacks {rights.Key}: "
                    + "the first failover, or the rejoin of a node after it, would fail",
                "grant the privileges on the primary; Get-Help about_PgGuide_existing has the GRANT statements");
        }

        var unrewindable = running.Where(n => !n.Survey.CanBeRewound).Select(n => n.Name).ToArray();
        yield return unrewindable.Length == 0
            ? new("CanBeRewound", CheckStatus.Passed, "wal_log_hints or data checksums are on")
            : new(
                "CanBeRewound", CheckStatus.Warning,
                $"wal_log_hints and data checksums are both off on {string.Join(", ", unrewindable)}: "
                    + "pg_rewind cannot run, so a failed primary needs a new base backup",
                "set wal_log_hints = on; it takes effect at the server's next restart");
        var standbys = facts.Nodes.Count - 1;
        var tooFewSenders = running.Where(n => n.Survey.MaxWalSenders < standbys).ToArray();
        var withoutReserve = running.Where(n => n.Survey.MaxWalSenders < standbys + 2 || n.Survey.MaxReplicationSlots < standbys).ToArray();
        if (tooFewSenders.Length > 0)
        {
            yield return new("ReplicationLimits", CheckStatus.Failed,
                string.Join("; ", tooFewSenders.Select(n => string.Create(
                    CultureInfo.InvariantCulture,
                    $"max_wal_senders of {n.Name} is {n.Survey.MaxWalSenders}, but {standbys} standbys would stream from it"))),
                "raise max_wal_senders and restart that server");
        }
        else if (withoutReserve.Length > 0)
        {
            yield return new("ReplicationLimits", CheckStatus.Warning,
                string.Join("; ", withoutReserve.Select(n => string.Create(
                    CultureInfo.InvariantCulture,
                    $"{n.Name} has max_wal_senders {n.Survey.MaxWalSenders} and max_replication_slots "
                        + $"{n.Survey.MaxReplicationSlots}"))),
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"set max_wal_senders to {standbys + 2} (the standbys and a base backup) and max_replication_slots to {standbys}, "
                        + $"or higher; both take effect at the next restart"));
        }
        else
        {
            yield return new(
                "ReplicationLimits", CheckStatus.Passed, "there are enough WAL senders and slots for every standby and a base backup");
        }
    }

    private static IEnumerable<PreflightCheck> Access(InitializeFacts facts)
    {
        // A node without data has no server to log in to.
        var empty = facts.Nodes.Where(n => n.Survey is { Server.Data: DataDirectoryState.Empty }).Select(n => n.Name).ToHashSet();
        var refused = facts.Nodes.SelectMany(n => (n.Survey?.Links ?? []).Where(l => !empty.Contains(l.Node)).SelectMany(l => new[]
        {
            l.Replication is null ? null : $"{n.Name} cannot replicate from {l.Node}: {l.Replication}",
            l.Superuser is null ? null : $"{n.Name} cannot log in to {l.Node} as {facts.Config.Postgres.User}: {l.Superuser}",
        })).OfType<string>().ToArray();
        yield return refused.Length == 0
            ? new(
                "ReplicationAccess", CheckStatus.Passed,
                $"every node can log in to every other, as {facts.Config.Postgres.ReplicationUser} for replication and as "
                    + $"{facts.Config.Postgres.User}")
            : new("ReplicationAccess", CheckStatus.Failed, string.Join("; ", refused),
                "check pg_hba.conf, the SQL roles and postgres.password_file; any node can become the primary and must accept the others",
                Reason.AccessDenied);
    }
}
