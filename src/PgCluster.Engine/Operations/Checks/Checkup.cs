using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>Says what is wrong with a cluster, and what is not wrong yet: each check with what was seen and what to do about it.</summary>
internal static class Checkup
{
    /// <summary>How far a clock may be off.</summary>
    public static readonly TimeSpan ClockLimit = TimeSpan.FromSeconds(1);

    /// <summary>How long a standby may wait before it tries its upstream again.</summary>
    public static readonly TimeSpan RetrieveRetryLimit = TimeSpan.FromSeconds(1);

    // Of what etcd may keep: from there on somebody has to do something.
    private const double NearlyFull = 0.8;

    // etcd's default quota. Most versions do not report theirs; a database that is larger and not full has a higher one.
    private const long DefaultQuota = 2L << 30;

    /// <summary>Every check.</summary>
    public static IReadOnlyList<PreflightCheck> Run(CheckupFacts facts) =>
    [
        .. Store(facts.View.Store),
        .. Agents(facts.View),
        .. Primary(facts),
        .. ArchiveChecks.Run(facts.View, facts.Config.Failover),
        .. Standbys(facts.View),
        .. DurabilityCheckup.Run(facts.View),
        DataLossBound.Check(facts.View, facts.Config),
        .. Agreement(facts),
        .. Clocks(facts),
        .. Suspensions(facts),
        .. facts.View.Manager.Check(facts),
        .. AccessCheckup.Run(facts.Config, facts.OpenFiles),
        .. Servers(facts),
        .. InspectionChecks.Run(facts.View),
        .. PoolerCheckup.Run(facts),
    ];

    /// <summary>True when nothing failed; warnings are for people.</summary>
    public static bool IsSound(IEnumerable<PreflightCheck> checks) => checks.All(c => c.Status != CheckStatus.Failed);

    private static IEnumerable<PreflightCheck> Store(StoreHealth store)
    {
        var healthy = store.Endpoints.Count(e => e.Healthy);
        var seen = string.Create(CultureInfo.InvariantCulture, $"{healthy} of {store.Endpoints.Count} endpoints answer and know a leader");
        yield return store.HasQuorum
            ? new("StoreQuorum", CheckStatus.Passed, $"a linearizable read is answered; {seen}")
            : new(
                "StoreQuorum", CheckStatus.Failed, $"a linearizable read fails; {seen}",
                "bring etcd's majority back first: without it nothing may change", Reason.NoQuorum);
        if (CommonChecks.StoreFull(store) is { } full)
        {
            yield return full;
        }

        foreach (var endpoint in store.Endpoints.Where(e => !e.IsFull && e.Quota > 0 && e.Size > e.Quota * NearlyFull))
        {
            yield return new("StoreSpace", CheckStatus.Warning, string.Create(
                CultureInfo.InvariantCulture,
                $"{endpoint.Endpoint} has {endpoint.Size >> 20} MiB of the {endpoint.Quota >> 20} MiB that it may have"),
                "run etcd with --auto-compaction-retention, and defragment it: when it is full it takes no more writes", Reason.StoreFull);
        }

        foreach (var endpoint in store.Endpoints.Where(e => e is { IsFull: false, Quota: 0, Size: <= DefaultQuota }
            && e.Size > DefaultQuota * NearlyFull))
        {
            yield return new("StoreSpace", CheckStatus.Warning,
                string.Create(CultureInfo.InvariantCulture,
                    $"{endpoint.Endpoint} has {endpoint.Size >> 20} MiB; its quota is unknown, and 2048 MiB by default"),
                "unless --quota-backend-bytes is higher, compact and defragment etcd: at its quota it refuses all writes",
                Reason.StoreFull);
        }

        foreach (var endpoint in store.Endpoints.Where(e => !e.Healthy))
        {
            yield return new(
                "StoreEndpoint", CheckStatus.Warning, $"{endpoint.Endpoint}: {endpoint.Detail}",
                "bring this member back: the next loss may cost the quorum", Reason.StoreUnavailable);
        }

        foreach (var endpoint in store.Endpoints.Where(e => e is { Healthy: true, IsLearner: true }))
        {
            yield return new("StoreEndpoint", CheckStatus.Warning,
                $"{endpoint.Endpoint} is a learner: it does not count for etcd's majority, and serves nobody",
                "etcdctl member promote, when it has caught up", Reason.StoreUnavailable);
        }
    }

    private static IEnumerable<PreflightCheck> Agents(ClusterView view)
    {
        var silent = view.Nodes.Where(n => !n.Answers).ToArray();
        if (silent.Length == 0)
        {
            yield return new(
                "AgentAnswers", CheckStatus.Passed, string.Create(CultureInfo.InvariantCulture, $"all {view.Nodes.Count} agents answer"));
        }

        foreach (var (node, address) in view.Nodes.Select(n => (n.Node, n.Address))
            .Where(n => n.Address is not null && n.Address != new PrimaryAddress(n.Node.Host, n.Node.Port).ToHostAndPort()))
        {
            yield return new("NodeAddress", CheckStatus.Warning,
                $"the agent of {node.Name} has its server at {address}, the configuration here at "
                    + $"{new PrimaryAddress(node.Host, node.Port).ToHostAndPort()}",
                "use one configuration everywhere: clients are led to what the agent says", Reason.InvalidConfiguration);
        }

        foreach (var node in view.Nodes.Where(n => n.IsPgcm))
        {
            yield return new(
                "AgentOfOurs", CheckStatus.Warning, $"the agent of {node.Name} is pgsql-cluster-manager's: {node.Node.Evidence}",
                $"start pgcluster supervise on {node.Name} in place of pgcm supervise", Reason.ForeignAgent);
        }

        foreach (var node in silent)
        {
            yield return new(
                "AgentAnswers", CheckStatus.Failed, $"the agent of {node.Name} does not answer: {node.Node.Evidence}",
                $"start pgcluster supervise on {node.Name}, or bring the host back", Reason.AgentUnreachable);
        }
    }

    private static IEnumerable<PreflightCheck> Primary(CheckupFacts facts)
    {
        var view = facts.View;
        var running = view.RunningPrimaries.Select(n => n.Name).ToArray();
        yield return running switch
        {
            [var only] => new(
                "OnePrimary", CheckStatus.Passed,
                string.Create(CultureInfo.InvariantCulture, $"{only} runs as the primary on timeline {view.Primary!.Node.Timeline}")),
            [] => new("OnePrimary", CheckStatus.Failed, view.NoPrimaryEvidence,
                $"run {view.Manager.PromotionDiagnosis} to see why no node is promoted, and Get-PgClusterHistory for what happened",
                Reason.NoPrimary),
            _ => new(
                "OnePrimary", CheckStatus.Failed, $"{string.Join(" and ", running)} run as primaries", "stop the one that does not lead",
                Reason.SplitBrain),
        };
        if (!view.Store.HasQuorum)
        {
            yield break;
        }

        var published = view.PublishedNode?.Name;
        yield return published is not null && published == view.Primary?.Name
            ? new("PublishedPrimary", CheckStatus.Passed, $"etcd names {published}, {view.PublishedPrimary!.Value}")
            : new("PublishedPrimary", CheckStatus.Failed,
                $"etcd names {published ?? view.PublishedPrimary?.Value ?? "nobody"} while "
                    + $"{(running.Length == 0 ? "nobody" : string.Join(" and ", running))} runs as the primary",
                "clients are led there: see the log of that node's agent");
        if (!facts.Config.Manager.Has(ManagerCapability.Elections) || !facts.StoreWasRead)
        {
            yield break;
        }

        yield return facts.Leader switch
        {
            null => new(
                "OneLeader", CheckStatus.Failed, "nobody holds the leadership", "see Invoke-PgElection -WhatIf for who could take it",
                Reason.NoPrimary),
            var leader when leader.Node == view.Primary?.Name => new("OneLeader", CheckStatus.Passed, $"{leader.Node} leads"),
            var leader => new(
                "OneLeader", CheckStatus.Failed, $"{leader.Node} leads while {view.Primary?.Name ?? "nobody"} runs as the primary",
                $"see the log of the agent of {leader.Node}"),
        };
        if (facts.LastLeader is { Unguarded: true } last && last.Node == facts.Leader?.Node)
        {
            yield return new(
                "LeaderGuarded", CheckStatus.Warning, $"nothing stops the server of {last.Node} when its lease ends",
                "normal while nobody is to be replaced; else start its agent again");
        }
        else if (facts.Leader is { } leader)
        {
            yield return new(
                "LeaderGuarded", CheckStatus.Passed,
                $"the server of {leader.Node} is stopped in time when its lease cannot be renewed, as its agent says");
        }
    }

    private static IEnumerable<PreflightCheck> Standbys(ClusterView view)
    {
        var primary = view.Primary;
        foreach (var node in view.Nodes.Where(n => n.Answers && n.Name != primary?.Name))
        {
            var status = node.Node;
            yield return (status.State, status.Role) switch
            {
                _ when node.IsAhead => new("StandbyStreams", CheckStatus.Failed,
                    $"{node.Name} has WAL up to {status.Lsn}, but the primary has written only up to {primary?.Node.Lsn} on the "
                        + $"same timeline",
                    $"the primary may have lost commits: stop writes and copy the data directory of {node.Name} before any "
                        + $"node is repaired",
                    Reason.SplitBrain),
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
                        $"{node.Name} streams on timeline {status.Timeline}, the primary writes timeline {primary.Node.Timeline}"),
                    "it replicates from another node: its agent repairs it, or see its log", Reason.PostgresUnavailable),
                (NodeState.Running, NodeRole.Primary) => new(
                    "StandbyStreams", CheckStatus.Failed, $"{node.Name} is no standby: {status.Evidence}", "stop it, unless it leads",
                    Reason.SplitBrain),
                _ => new(
                    "StandbyStreams", CheckStatus.Failed, $"{node.Name} is {status.State}: {status.Evidence}",
                    "its agent repairs it; if it does not within a minute, see the agent's log and the server's",
                    Reason.PostgresUnavailable),
            };
        }

        foreach (var check in SlotCheckup.Run(view))
        {
            yield return check;
        }

        foreach (var check in view.Nodes.Select(WhatStaysBehind.Collations).OfType<PreflightCheck>())
        {
            yield return check;
        }
    }

    /// <summary>PostgreSQL pauses replay by itself only where it may not go on.</summary>
    private static PreflightCheck Paused(string name, PostgresStatus standby, PostgresStatus? primary)
    {
        var shortages = primary is null ? [] : StandbyLimits.Compare(standby.HotStandbyLimits, primary.HotStandbyLimits);
        return shortages.Count > 0
            ? new("StandbyStreams", CheckStatus.Failed, $"{name} receives but does not replay: it has {string.Join("; ", shortages)}",
                $"Restart-PgClusterNode {name}: its agent raises the setting before the server starts as a standby",
                Reason.PostgresUnavailable)
            : new(
                "StandbyStreams", CheckStatus.Warning, $"{name} receives but does not replay: somebody has paused it",
                "SELECT pg_wal_replay_resume() there: nobody can fail over to it meanwhile");
    }

    private static IEnumerable<PreflightCheck> Agreement(CheckupFacts facts)
    {
        if (facts.Consensus is not { } consensus)
        {
            yield return new(
                "Consensus", CheckStatus.Failed, "what the observers agree on cannot be read", "bring etcd back", Reason.StoreUnavailable);
            yield break;
        }

        if (!consensus.HasQuorum)
        {
            yield return new("Consensus", CheckStatus.Failed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{consensus.Present.Count} of {consensus.Voters.Count} observers speak, {consensus.Needed} are needed"),
                facts.View.Store.Endpoints.Any(e => e.IsFull)
                    ? "make room in etcd first: the observers cannot write"
                    : "start the agents, or see Get-PgQuorum for who is missing",
                Reason.NoQuorum);
        }

        var sick = consensus.Verdicts.Where(v => !v.IsHealthy).ToArray();
        foreach (var verdict in sick)
        {
            yield return new(
                "Consensus", CheckStatus.Failed, verdict.ToString(), $"see Get-PgNodeHealth {verdict.Node}", Reason.PostgresUnavailable);
        }

        if (consensus.HasQuorum && sick.Length == 0)
        {
            yield return new("Consensus", CheckStatus.Passed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{consensus.Present.Count} of {consensus.Voters.Count} observers speak and call every node healthy"));
        }
    }

    private static IEnumerable<PreflightCheck> Clocks(CheckupFacts facts)
    {
        var off = facts.ClockOffsets.Where(c => c.Value.Duration() > ClockLimit).OrderBy(c => c.Key, StringComparer.Ordinal).ToArray();
        foreach (var (node, offset) in off)
        {
            yield return new("Clock", CheckStatus.Warning,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"the clock of {node} is at least {offset.Duration().TotalSeconds:0.0} s "
                        + $"{(offset > TimeSpan.Zero ? "ahead of" : "behind")} this machine's"),
                "let both use the same time servers: histories and logs are read side by side");
        }

        if (off.Length == 0 && facts.ClockOffsets.Count > 0)
        {
            yield return new("Clock", CheckStatus.Passed,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"the clocks of {facts.ClockOffsets.Count} agents agree with this machine's to {ClockLimit.TotalSeconds:0} s"));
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
                    "Resume-PgCluster ends it")
                : new("NotSuspended", CheckStatus.Passed, "automatic failover is not suspended");
        }

        foreach (var node in facts.View.Nodes.Where(n => n.Node.Suspended is not null))
        {
            yield return new(
                "NodeInService", CheckStatus.Warning, $"{node.Name} is {node.Node.Suspended}",
                $"Resume-PgClusterNode {node.Name} puts it back");
        }
    }

    private static IEnumerable<PreflightCheck> Servers(CheckupFacts facts)
    {
        var answering = facts.View.Nodes.Where(n => n.Node.State is NodeState.Running or NodeState.NotStreaming).ToArray();
        var unknown = answering.Where(n => !facts.Settings.ContainsKey(n.Name)).Select(n => n.Name).ToArray();
        if (unknown.Length > 0)
        {
            yield return new(
                "ServerSettings", CheckStatus.Warning, $"the settings of {string.Join(", ", unknown)} cannot be read from here by SQL",
                "let the role of [postgres] log in from here, or run this on a node", Reason.PostgresUnavailable);
        }

        var asked = answering.Where(n => facts.Settings.ContainsKey(n.Name))
            .Select(n => (n.Name, n.Node.Role, Settings: facts.Settings[n.Name])).ToArray();
        var cannot = asked.Where(n => !n.Settings.CanBeRewound).Select(n => n.Name).ToArray();
        if (asked.Length > 0 && asked.All(n => n.Settings.RecoveryTargets.Count == 0))
        {
            yield return new("RecoveryTarget", CheckStatus.Passed, "no server has a recovery target of an earlier restore");
        }

        if (asked.Length > 0)
        {
            yield return cannot.Length == 0
                ? new("CanBeRewound", CheckStatus.Passed, "wal_log_hints or data checksums are on: pg_rewind can bring an old primary back")
                : new(
                    "CanBeRewound", CheckStatus.Warning,
                    $"wal_log_hints and data checksums are both off on {string.Join(", ", cannot)}: pg_rewind cannot bring it back, "
                        + $"it is cloned anew",
                    "set wal_log_hints = on and restart");
        }

        if (asked.Where(n => !n.Settings.FullPageWrites).Select(n => n.Name).ToArray() is { Length: > 0 } torn)
        {
            yield return new(
                "FullPageWrites", CheckStatus.Warning,
                $"full_page_writes is off on {string.Join(", ", torn)}: while such a server is the primary no node is rewound, "
                    + $"each is copied anew",
                "set full_page_writes = on and reload");
        }

        foreach (var rights in asked.Where(n => n.Settings.MissingRights.Count > 0)
            .ToLookup(n => string.Join(", ", n.Settings.MissingRights), n => n.Name))
        {
            yield return new("AgentRights", CheckStatus.Failed,
                $"role {facts.Config.Postgres.User} is no superuser on {string.Join(", ", rights)} and lacks {rights.Key}: "
                    + $"a failover, or the return of a node after it, fails",
                "grant it on the primary; docs/how-to/configure.md has the statements, under PostgreSQL", Reason.AccessDenied);
        }

        foreach (var (name, role, settings) in asked.Where(n => n.Settings.RecoveryTargets.Count > 0))
        {
            var left = string.Join(", ", settings.RecoveryTargets);
            yield return role == NodeRole.Standby
                ? new("RecoveryTarget", CheckStatus.Failed,
                    $"{name} is a standby and has {left}: it stops replaying there, or promotes itself",
                    $"Restart-PgClusterNode {name}: its agent empties these settings before it starts a standby",
                    Reason.InvalidConfiguration)
                : new("RecoveryTarget", CheckStatus.Warning,
                    $"{name} has {left}, left over from a restore: as a standby it would stop replaying there, or promote itself",
                    "take it out of that file; an agent of this version empties it when the node becomes a standby");
        }

        var fixedInPlace = facts.View.Nodes.Where(n => n.Postgres?.CopyObstacle is not null)
            .ToLookup(n => n.Postgres!.CopyObstacle!, n => n.Name);
        foreach (var obstacle in fixedInPlace)
        {
            yield return new(
                "CanBeCopied", CheckStatus.Warning, $"no agent can make a new copy for {string.Join(", ", obstacle)}: {obstacle.Key}",
                "a node that can neither replicate nor be rewound waits for a person until that is done");
        }

        if (answering.Length > 0 && fixedInPlace.Count == 0)
        {
            yield return new("CanBeCopied", CheckStatus.Passed, "nothing keeps a node from being copied anew where that is needed");
        }

        var slow = asked.Where(n => n.Role == NodeRole.Standby && n.Settings.RetrieveRetry > RetrieveRetryLimit).ToArray();
        foreach (var (name, _, settings) in slow)
        {
            yield return new("RetrieveRetry", CheckStatus.Warning,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{name} waits {settings.RetrieveRetry.TotalSeconds:0.###} s before it looks for its primary again "
                        + $"(wal_retrieve_retry_interval)"),
                "set it to 1s or less: commits wait for a synchronous standby that does not stream yet");
        }

        if (slow.Length == 0 && asked.Any(n => n.Role == NodeRole.Standby))
        {
            yield return new("RetrieveRetry", CheckStatus.Passed, "standbys look for their primary again within 1 s");
        }

        foreach (var (name, _, _) in asked.Where(n => n.Role == NodeRole.Standby && n.Settings.StandbyDelay is null))
        {
            yield return new("StandbyDelay", CheckStatus.Warning,
                $"a query on {name} may keep it from replaying for ever (max_standby_streaming_delay = -1)",
                "set a limit: a planned failover to it is given up meanwhile, and after a crash it has the more to replay before "
                    + "clients can go on");
        }
    }
}
