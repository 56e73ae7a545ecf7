using System.Globalization;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Operations;

/// <summary>The health check. Reports a cluster's faults and risks, each with evidence and a remedy.</summary>
internal static class Checkup
{
    /// <summary>The largest acceptable clock offset.</summary>
    public static readonly TimeSpan ClockLimit = TimeSpan.FromSeconds(1);

    /// <summary>How long a standby may wait before it tries its upstream again.</summary>
    public static readonly TimeSpan RetrieveRetryLimit = TimeSpan.FromSeconds(1);

    // The fraction of etcd's quota at which an operator must act.
    private const double NearlyFull = 0.8;

    // etcd's default quota. Most versions do not report their quota, so this one is assumed. A database that is larger and not full must
    // have a higher quota, and gets no warning.
    private const long DefaultQuota = 2L << 30;

    public static IReadOnlyList<PreflightCheck> Run(CheckupFacts facts)
    {
        if (facts.View.Manager is IAgentlessManager manager)
        {
            return [.. WithoutAgents(facts).Select(manager.Advise)];
        }

        return [.. WithAgents(facts).Select(check => ExcuseByFeatures(facts.View, check))];
    }

    /// <summary>True when no check failed. Warnings are ignored.</summary>
    public static bool IsSound(IEnumerable<PreflightCheck> checks) => checks.All(c => c.Status != CheckStatus.Failed);

    /// <summary>Lets each feature in turn excuse a finding that it has caused on purpose.</summary>
    private static PreflightCheck ExcuseByFeatures(ClusterView view, PreflightCheck check)
    {
        foreach (var feature in FeatureList.All)
        {
            check = feature.Excuse(view, check);
        }

        return check;
    }

    private static IEnumerable<PreflightCheck> WithAgents(CheckupFacts facts) =>
    [
        .. Store(facts.View.Store),
        .. facts.View.Store.HasQuorum ? HostLossCheck.Run(facts.StoreMembers, facts.Config) : [],
        .. Agents(facts.View),
        .. AgentCheckup.Run(facts.View),
        .. ServerCheckup.Run(facts.View),
        .. Primary(facts),
        .. Standbys(facts.View),
        .. DurabilityCheckup.Run(facts.View),
        DataLossBound.Check(facts.View, facts.Config),
        .. FailoverTimeCheck.Run(facts.View, facts.Config),
        .. Agreement(facts),
        .. Clocks(facts),
        .. Suspensions(facts),
        .. facts.View.Manager.Check(facts),
        .. AccessCheckup.Run(facts.Config, facts.OpenFiles),
        .. UnreadFacts.Qualify(facts, Servers(facts)),
        .. UnreadFacts.OfStore(facts),
        .. ServingChecks.Run(facts.View),
        .. UnreadFacts.Qualify(facts, TrustCheck.Run(facts)),
        .. InspectionChecks.Run(facts.View),
        .. FeatureList.All.SelectMany(feature => feature.Check(facts)),
        .. PoolerCheckup.Run(facts),
    ];

    private static IEnumerable<PreflightCheck> WithoutAgents(CheckupFacts facts) =>
    [
        .. Primary(facts),
        .. facts.View.Manager.Check(facts),
        .. Standbys(facts.View),
        .. DurabilityCheckup.Run(facts.View),
        DataLossBound.Check(facts.View, facts.Config),
        .. UnreadFacts.Qualify(facts, Servers(facts)),
        .. ServingChecks.Run(facts.View),
        .. UnreadFacts.Qualify(facts, TrustCheck.Run(facts)),
        .. InspectionChecks.Configuration(facts.View.Nodes),
        .. VersionChecks.Run(facts.View),
        .. PoolerCheckup.Run(facts),
    ];

    private static IEnumerable<PreflightCheck> Store(StoreHealth store)
    {
        var healthy = store.Endpoints.Count(e => e.Healthy);
        var seen = string.Create(CultureInfo.InvariantCulture, $"{healthy} of {store.Endpoints.Count} endpoints are healthy");
        yield return store.HasQuorum
            ? new("StoreQuorum", CheckStatus.Passed, $"etcd has a quorum; {seen}")
            : CommonChecks.NoQuorum(store);
        if (CommonChecks.StoreFull(store) is { } full)
        {
            yield return full;
        }

        foreach (var endpoint in store.Endpoints.Where(e => !e.IsFull && e.Quota > 0 && e.Size > e.Quota * NearlyFull))
        {
            yield return new("StoreSpace", CheckStatus.Warning, string.Create(
                CultureInfo.InvariantCulture,
                $"etcd at {endpoint.Endpoint} uses {endpoint.Size >> 20} MiB of its {endpoint.Quota >> 20} MiB quota"),
                "run etcd with --auto-compaction-retention and defragment it; a full etcd refuses writes", Reason.StoreFull);
        }

        foreach (var endpoint in store.Endpoints.Where(e => e is { IsFull: false, Quota: 0, Size: <= DefaultQuota }
            && e.Size > DefaultQuota * NearlyFull))
        {
            yield return new("StoreSpace", CheckStatus.Warning,
                string.Create(CultureInfo.InvariantCulture,
                    $"etcd at {endpoint.Endpoint} uses {endpoint.Size >> 20} MiB; its quota is unknown (2048 MiB by default)"),
                "compact and defragment etcd unless --quota-backend-bytes is higher; a full etcd refuses writes",
                Reason.StoreFull);
        }

        foreach (var endpoint in store.Endpoints.Where(e => !e.Healthy))
        {
            yield return new(
                "StoreEndpoint", CheckStatus.Warning, $"{endpoint.Endpoint}: {endpoint.Detail}",
                "restore this etcd member; another failure may lose the quorum", Reason.StoreUnavailable);
        }

        foreach (var endpoint in store.Endpoints.Where(e => e is { Healthy: true, IsLearner: true }))
        {
            yield return new("StoreEndpoint", CheckStatus.Warning,
                $"etcd member {endpoint.Endpoint} is a learner: it does not count toward the quorum and does not serve clients",
                "run etcdctl member promote when it has caught up", Reason.StoreUnavailable);
        }
    }

    private static IEnumerable<PreflightCheck> Agents(ClusterView view)
    {
        var silent = view.Nodes.Where(n => !n.Answers).ToArray();
        if (silent.Length == 0)
        {
            yield return new(
                "AgentAnswers", CheckStatus.Passed, string.Create(CultureInfo.InvariantCulture, $"all {view.Nodes.Count} agents respond"));
        }

        foreach (var node in view.Nodes.Where(n => n.Address is not null))
        {
            var configured = new PrimaryAddress(node.Node.Host, node.Node.Port).ToHostAndPort();
            if (node.Address != configured)
            {
                yield return new("NodeAddress", CheckStatus.Warning,
                    $"the agent of {node.Name} reports its server at {node.Address}, but the local configuration has {configured}",
                    "use the same configuration everywhere; clients are sent to the address that the agent reports",
                    Reason.InvalidConfiguration);
            }
        }

        foreach (var node in view.Nodes.Where(n => n.IsPgcm))
        {
            yield return new(
                "AgentOfOurs", CheckStatus.Warning, $"{node.Name} runs the pgsql-cluster-manager agent: {node.Node.Evidence}",
                $"replace pgcm supervise with pgcluster supervise on {node.Name}", Reason.ForeignAgent);
        }

        foreach (var node in silent)
        {
            yield return new(
                "AgentAnswers", CheckStatus.Failed, $"the agent of {node.Name} does not respond: {node.Node.Evidence}",
                $"check that {node.Name} is up, and run systemctl start pgcluster-supervise on it", Reason.AgentUnreachable)
            { Node = node.Name };
        }
    }

    private static IEnumerable<PreflightCheck> Primary(CheckupFacts facts)
    {
        var view = facts.View;
        var running = view.RunningPrimaries.Select(n => n.Name).ToArray();
        var standbys = view.Nodes.SelectMany(n => n.Postgres?.Standbys ?? []).Select(standby => standby.Name);
        // A server may be a second primary if its agent is silent, no server lists it as a standby, and an observer still reaches it.
        var unverified = string.Join(", ", view.Nodes.Where(n => !n.Answers).Select(n => n.Name).Except(standbys)
            .Where(name => facts.Consensus?.Of(name).Votes.Any(vote => vote is { Fresh: true, PostgresAnswers: true }) == true));
        yield return running switch
        {
            [var only] when unverified.Length > 0 => new(
                "OnePrimary", CheckStatus.Warning,
                $"{only} runs as the primary, but PostgreSQL on {unverified} runs without an agent, does not stream, and may be one too",
                $"start the agent on {unverified}, or stop PostgreSQL there", Reason.AgentUnreachable),
            [var only] => new(
                "OnePrimary", CheckStatus.Passed,
                string.Create(CultureInfo.InvariantCulture, $"{only} runs as the primary on timeline {view.Primary!.Node.Timeline}")),
            [] => new("OnePrimary", CheckStatus.Failed, view.NoPrimaryEvidence, Remedies.ForNoPrimary(facts), Reason.NoPrimary),
            _ => new(
                "OnePrimary", CheckStatus.Failed, $"{string.Join(" and ", running)} run as primaries",
                "stop PostgreSQL on the node that is not the leader",
                Reason.SplitBrain),
        };
        if (!view.Store.HasQuorum || !view.Manager.Has(ManagerCapability.Agents))
        {
            yield break;
        }

        var published = view.PublishedNode?.Name;
        yield return published is not null && published == view.Primary?.Name
            ? new("PublishedPrimary", CheckStatus.Passed, $"etcd lists {published} ({view.PublishedPrimary!.Value}) as the primary")
            : new("PublishedPrimary", CheckStatus.Failed,
                $"etcd lists {published ?? view.PublishedPrimary?.Value ?? "no node"} as the primary, but "
                    + $"{(running.Length == 0 ? "no node" : string.Join(" and ", running))} runs as the primary",
                "check the agent logs of these nodes; clients are sent to the address in etcd");
        if (!facts.Config.Manager.Has(ManagerCapability.Elections) || !facts.StoreWasRead)
        {
            yield break;
        }

        yield return facts.Leader switch
        {
            null => new(
                "OneLeader", CheckStatus.Failed, "no node holds the leader lease", Remedies.ForNoPrimary(facts), Reason.NoPrimary),
            var leader when leader.Node == view.Primary?.Name => new("OneLeader", CheckStatus.Passed, $"{leader.Node} is the leader"),
            var leader => new(
                "OneLeader", CheckStatus.Failed, $"{leader.Node} is the leader, but {view.Primary?.Name ?? "no node"} runs as the primary",
                $"check the agent log on {leader.Node}"),
        };
        if (facts.LastLeader is { Unguarded: true } last && last.Node == facts.Leader?.Node)
        {
            yield return new(
                "LeaderGuarded", CheckStatus.Warning, $"no watchdog stops PostgreSQL on {last.Node} when its leader lease expires",
                "this is expected while automatic failover is disabled; otherwise restart the agent");
        }
        else if (facts.Leader is { } leader)
        {
            yield return new(
                "LeaderGuarded", CheckStatus.Passed,
                $"the agent of {leader.Node} reports that PostgreSQL is stopped in time if the leader lease cannot be renewed");
        }
    }

    private static IEnumerable<PreflightCheck> Standbys(ClusterView view)
    {
        var primary = view.Primary;
        foreach (var node in view.Nodes.Where(n => n.Answers && n.Name != primary?.Name))
        {
            yield return CheckStreaming(view, node) with { Node = node.Name };
        }

        foreach (var check in TopologyCheckup.Run(view).Concat(SlotCheckup.Run(view)))
        {
            yield return check;
        }

        foreach (var check in view.Nodes.Select(FailoverSideEffects.Collations).OfType<PreflightCheck>())
        {
            yield return check;
        }
    }

    private static PreflightCheck CheckStreaming(ClusterView view, NodeObservation node)
    {
        var primary = view.Primary;
        var status = node.Node;
        if (node.IsAhead)
        {
            return new("StandbyStreams", CheckStatus.Failed,
                $"{node.Name} has WAL up to {status.Lsn}, but the primary has written only up to {primary?.Node.Lsn} on the same timeline",
                $"the primary may have lost commits: stop writes and copy the data directory of {node.Name} before any node is repaired",
                Reason.SplitBrain);
        }

        if (node.Postgres is { } own && primary?.Postgres is { } upstream && Lineage.CompareStandby(own, upstream) == Ancestry.Diverged)
        {
            return new("StandbyStreams", CheckStatus.Failed,
                $"{node.Name} has replayed WAL up to {own.ReplayLsn} that is not in the history of {primary.Name}",
                $"run Repair-PgClusterNode {node.Name} if its agent does not rewind it", Reason.PostgresUnavailable);
        }

        if (node.Postgres is { IsReplayingDelayed: true })
        {
            return new("StandbyStreams", CheckStatus.Warning,
                $"{node.Name} is a delayed standby, and reconnects when it has replayed its WAL up to {status.Lsn}",
                "wait for its recovery_min_apply_delay to pass; until then, the primary retains the WAL for it");
        }

        return (status.State, status.Role) switch
        {
            (NodeState.Running, NodeRole.Standby) when node.Postgres is { ReplayPaused: true } paused =>
                Paused(node.Name, paused, primary?.Postgres),
            (NodeState.Running, NodeRole.Standby) when primary is null || status.Timeline == primary.Node.Timeline =>
                new("StandbyStreams", CheckStatus.Passed, string.Create(
                    CultureInfo.InvariantCulture,
                    $"{node.Name} streams from {status.Upstream ?? "its primary"} on timeline {status.Timeline}, "
                        + $"{status.LagBytes ?? 0} bytes behind")),
            (NodeState.Running, NodeRole.Standby) => new("StandbyStreams", CheckStatus.Failed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{node.Name} streams on timeline {status.Timeline}, but the primary is on timeline {primary.Node.Timeline}"),
                "the standby replicates from another node; if its agent does not repoint it, check the agent log",
                Reason.PostgresUnavailable),
            (NodeState.Running, NodeRole.Primary) => new(
                "StandbyStreams", CheckStatus.Failed, $"{node.Name} is not a standby: {status.Evidence}",
                "stop PostgreSQL on this node unless it is the leader",
                Reason.SplitBrain),
            _ when node.Postgres is { RefusesAgent: true } => new(
                "StandbyStreams", CheckStatus.Failed, $"PostgreSQL on {node.Name} rejects its agent: {status.Evidence}",
                "check max_connections, pg_hba.conf and postgres.password_file", Reason.PostgresUnavailable),
            _ => new(
                "StandbyStreams", CheckStatus.Failed, $"{node.Name} is {status.State}: {status.Evidence}",
                Remedies.ForNode(view, node), Reason.PostgresUnavailable),
        };
    }

    /// <summary>PostgreSQL pauses replay automatically only when a hot standby setting is lower than on the primary.</summary>
    private static PreflightCheck Paused(string name, PostgresStatus standby, PostgresStatus? primary)
    {
        var shortages = primary is null ? [] : StandbyLimits.Compare(standby.HotStandbyLimits, primary.HotStandbyLimits);
        return shortages.Count > 0
            ? new(
                "StandbyStreams", CheckStatus.Failed, $"{name} receives WAL but does not replay it: it has {string.Join("; ", shortages)}",
                $"run Restart-PgClusterNode {name}; the agent raises the setting before it starts the standby",
                Reason.PostgresUnavailable)
            : new(
                "StandbyStreams", CheckStatus.Warning, $"{name} receives WAL but does not replay it: replay was paused manually",
                $"run SELECT pg_wal_replay_resume() on {name}; until then it is not a failover candidate");
    }

    private static IEnumerable<PreflightCheck> Agreement(CheckupFacts facts)
    {
        if (facts.Consensus is not { } consensus)
        {
            yield return new(
                "Consensus", CheckStatus.Failed, "the votes of the health observers cannot be read",
                facts.View.Store.HasQuorum ? "repeat the check, because a request to etcd failed or timed out" : "restore access to etcd",
                Reason.StoreUnavailable);
            yield break;
        }

        if (!consensus.HasQuorum)
        {
            yield return new("Consensus", CheckStatus.Failed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{consensus.Present.Count} of {consensus.Voters.Count} health observers report, but {consensus.Needed} are needed"),
                facts.View.Store.Endpoints.Any(e => e.IsFull)
                    ? "free space in etcd first; the observers cannot write their votes"
                    : "start the missing agents; Get-PgQuorum lists them",
                Reason.NoQuorum);
        }

        var unhealthy = consensus.Verdicts.Where(v => !v.IsHealthy).ToArray();
        foreach (var verdict in unhealthy)
        {
            yield return new(
                "Consensus", CheckStatus.Failed, verdict.ToString(), $"run Get-PgNodeHealth {verdict.Node}", Reason.PostgresUnavailable)
            { Node = verdict.Node };
        }

        if (consensus.HasQuorum && unhealthy.Length == 0)
        {
            yield return new("Consensus", CheckStatus.Passed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{consensus.Present.Count} of {consensus.Voters.Count} health observers report, and every node is healthy"));
        }
    }

    private static IEnumerable<PreflightCheck> Clocks(CheckupFacts facts)
    {
        var skewed = facts.ClockOffsets.Where(c => c.Value.Duration() > ClockLimit).OrderBy(c => c.Key, StringComparer.Ordinal).ToArray();
        foreach (var (node, offset) in skewed)
        {
            yield return new("Clock", CheckStatus.Warning,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"the clock of {node} is at least {offset.Duration().TotalSeconds:0.0} s "
                        + $"{(offset > TimeSpan.Zero ? "ahead of" : "behind")} this machine's"),
                "use the same time servers on both machines, so that logs and history can be compared");
        }

        var unread = facts.View.Nodes.Where(n => n.Report is not null).Select(n => n.Name).Except(facts.ClockOffsets.Keys).ToArray();
        if (unread.Length > 0)
        {
            yield return new("Clock", CheckStatus.Warning, $"the clock of {string.Join(", ", unread)} was not read", "repeat the check");
        }
        else if (skewed.Length == 0 && facts.ClockOffsets.Count > 0)
        {
            yield return new("Clock", CheckStatus.Passed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"the clocks of {facts.ClockOffsets.Count} agents are within {ClockLimit.TotalSeconds:0} s of this machine's"));
        }
    }

    private static IEnumerable<PreflightCheck> Suspensions(CheckupFacts facts)
    {
        if (facts.StoreWasRead)
        {
            yield return facts.Suspension is { } suspension
                ? new(
                    "NotSuspended", CheckStatus.Warning,
                    $"{suspension.Owner} has suspended automatic failover until {suspension.Until.ToUniversalTime():u}: {suspension.Why}",
                    "run Resume-PgCluster to leave maintenance mode")
                : new("NotSuspended", CheckStatus.Passed, "automatic failover is not suspended");
        }

        foreach (var node in facts.View.Nodes.Where(n => n.Node.Suspended is not null))
        {
            yield return new(
                "NodeInService", CheckStatus.Warning, $"{node.Name} is {node.Node.Suspended}",
                $"run {(node.Node.State == NodeState.Stopped ? "Start-PgClusterNode" : "Resume-PgClusterNode")} {node.Name} "
                + "to return it to service")
            { Node = node.Name };
        }
    }

    private static IEnumerable<PreflightCheck> Servers(CheckupFacts facts)
    {
        var hasAgents = facts.View.Manager.Has(ManagerCapability.Agents);
        var answering = facts.View.Nodes.Where(n => n.Node.State is NodeState.Running or NodeState.NotStreaming).ToArray();
        foreach (var name in answering.Select(n => n.Name).Except(facts.Settings.Keys))
        {
            yield return new(
                "ServerSettings", CheckStatus.Warning,
                facts.SettingsErrors.GetValueOrDefault(name, $"the PostgreSQL settings of {name} cannot be read from this machine"),
                "after a timeout, repeat the check; after a refused login, run it on a node, or admit postgres.user from this machine",
                Reason.PostgresUnavailable) { Node = name };
        }

        var asked = answering.Where(n => facts.Settings.ContainsKey(n.Name))
            .Select(n => (n.Name, n.Node.Role, Settings: facts.Settings[n.Name])).ToArray();
        var unrewindable = asked.Where(n => !n.Settings.CanBeRewound).Select(n => n.Name).ToArray();
        if (asked.Length > 0 && asked.All(n => n.Settings.RecoveryTargets.Count == 0))
        {
            yield return new("RecoveryTarget", CheckStatus.Passed, "no server has a recovery target left over from a restore");
        }

        // InspectionChecks reports read-only files under the same name, and a pass here would contradict that.
        var hasReadOnlyFiles = answering.Any(n => n.Inspection?.ReadOnlyFiles is [_, ..]);
        if (unrewindable.Length > 0 || (asked.Length > 0 && !hasReadOnlyFiles))
        {
            yield return unrewindable.Length == 0
                ? new("CanBeRewound", CheckStatus.Passed, "wal_log_hints or data checksums are on, so pg_rewind can rejoin an old primary")
                : new(
                    "CanBeRewound", CheckStatus.Warning,
                    $"wal_log_hints and data checksums are both off on {string.Join(", ", unrewindable)}: pg_rewind cannot run, "
                        + "so a diverged node needs a new base backup",
                    "set wal_log_hints = on and restart");
        }

        if (asked.Where(n => !n.Settings.FullPageWrites).Select(n => n.Name).ToArray() is { Length: > 0 } withoutFullPages)
        {
            yield return new(
                "FullPageWrites", CheckStatus.Warning,
                $"full_page_writes is off on {string.Join(", ", withoutFullPages)}: while such a server is the primary, "
                    + "pg_rewind cannot run and a diverged node needs a new base backup",
                "set full_page_writes = on and reload");
        }

        foreach (var rights in asked.Where(n => hasAgents && n.Settings.MissingRights.Count > 0)
            .ToLookup(n => string.Join(", ", n.Settings.MissingRights), n => n.Name))
        {
            yield return new("AgentRights", CheckStatus.Failed,
                $"SQL role {facts.Config.Postgres.User} is not a superuser on {string.Join(", ", rights)} and lacks {rights.Key}: "
                    + "a failover, or the rejoin of a node after it, would fail",
                "grant the privileges on the primary; Get-Help about_PgGuide_existing has the GRANT statements", Reason.AccessDenied);
        }

        foreach (var (name, role, settings) in asked.Where(n => n.Settings.RecoveryTargets.Count > 0))
        {
            var targets = string.Join(", ", settings.RecoveryTargets);
            yield return role == NodeRole.Standby
                ? new("RecoveryTarget", CheckStatus.Failed,
                    $"standby {name} has {targets}: it will stop replay or promote itself at that target",
                    $"run Restart-PgClusterNode {name}; the agent clears these settings before it starts a standby",
                    Reason.InvalidConfiguration)
                : new("RecoveryTarget", CheckStatus.Warning,
                    $"{name} has {targets}, left over from a restore: as a standby it would stop replay or promote itself at that target",
                    "remove the setting from that file; the agent also clears it when the node becomes a standby");
        }

        var nodesByObstacle = facts.View.Nodes.Where(n => n.Postgres?.CopyObstacle is not null)
            .ToLookup(n => n.Postgres!.CopyObstacle!, n => n.Name);
        foreach (var obstacle in nodesByObstacle)
        {
            yield return new(
                "CanBeCopied", CheckStatus.Warning,
                $"{string.Join(", ", obstacle)} cannot be reinitialized from a base backup: {obstacle.Key}",
                "fix that first; until then, a node that cannot replicate or be rewound needs an operator");
        }

        var hasUnreadableFiles = answering.Any(n => n.Inspection?.UnreadableFiles is [_, ..]);
        if (hasAgents && answering.Length > 0 && nodesByObstacle.Count == 0 && !hasUnreadableFiles)
        {
            yield return new("CanBeCopied", CheckStatus.Passed, "every node can be reinitialized from a base backup");
        }

        var slow = asked.Where(n => n.Role == NodeRole.Standby && n.Settings.RetrieveRetry > RetrieveRetryLimit).ToArray();
        foreach (var (name, _, settings) in slow)
        {
            yield return new("RetrieveRetry", CheckStatus.Warning,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{name} waits {settings.RetrieveRetry.TotalSeconds:0.###} s before it reconnects to the primary "
                        + $"(wal_retrieve_retry_interval)"),
                "set wal_retrieve_retry_interval to 1s or less; commits wait until a synchronous standby has reconnected");
        }

        if (slow.Length == 0 && asked.Any(n => n.Role == NodeRole.Standby))
        {
            yield return new("RetrieveRetry", CheckStatus.Passed, "standbys reconnect to the primary within 1 s");
        }

        foreach (var (name, _, _) in asked.Where(n => n.Role == NodeRole.Standby && n.Settings.StandbyDelay is null))
        {
            yield return new("StandbyDelay", CheckStatus.Warning,
                $"a query on {name} can block WAL replay indefinitely (max_standby_streaming_delay = -1)",
                "set max_standby_streaming_delay to a limit; blocked replay makes a planned failover to this standby roll back, "
                    + "and an automatic failover take longer");
        }
    }
}
