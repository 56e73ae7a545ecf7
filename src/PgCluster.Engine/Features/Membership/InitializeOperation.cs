using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Membership;

/// <summary>Adopts a streaming cluster, possibly in place of the one recorded in etcd, or creates a new one.</summary>
internal sealed class InitializeOperation(ClusterScope cluster, InitializeRequest request)
    : ClusterOperation(cluster, request.Why, request.Actor)
{
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100);

    // The keys that -Replace deletes. Their timelines and WAL positions belong to the old system identifier, and would make the agents stop
    // the new primary.
    private static readonly string[] LeadershipKeys =
        [
            StoreKeys.LastLeader, StoreKeys.LeaderHeartbeat, StoreKeys.StandbyLease, StoreKeys.Synchronous, StoreKeys.Operation,
            StoreKeys.Upgrade,
        ];

    // When each node's server was started, as of the step "recheck"; null for a node without a running server.
    private readonly Dictionary<string, DateTimeOffset?> _startedAt = new(StringComparer.Ordinal);

    private string? _systemId;

    // The cluster record that -Replace overwrites; null without -Replace.
    private (string SystemIdentifier, long Revision, int NextIncarnation)? _replaced;

    private IReadOnlyList<FormerSlot> _formerSlots = [];
    private IReadOnlyList<string> _copiedSlots = [];

    protected override string Purpose => Plan.Kind;

    private NodeConfig Primary => Config.Node(Plan.To!);

    private string[] All => [.. Config.Nodes.Select(n => n.Name)];

    private string[] Others => [.. All.Where(name => name != Plan.To)];

    private string FormerSlotNames => string.Join(", ", _formerSlots.Select(s => s.Name));

    /// <summary>The time for every agent to notice a change.</summary>
    private TimeSpan NoticeTimeout => Config.Agent.StateTtl + (10 * Config.Agent.ProbeInterval);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken) =>
        Decide(await LookAsync(cancellationToken));

    public OperationPlan Decide(InitializeFacts facts) => request switch
    {
        { New: true, Replace: true } => throw new PgClusterException(
            Reason.InvalidArgument, "a cluster cannot be both created and replaced; pass either --new or --replace"),
        { New: true } => CreatePlan(NewClusterChecks.Assess(facts, request), AddStepsToCreate),
        _ => CreatePlan(request.Replace ? ReplacementChecks.Assess(facts) : AdoptionChecks.Assess(facts), () => AddStepsToAdopt(facts)),
    };

    private void AddStepsToCreate()
    {
        LockStep();
        Step("recheck", "verify that the data directories are still empty", All, NoticeTimeout, Guarded(RecheckAsync));
        Step("initdb",
            $"run initdb on {Primary.Name} in a directory next to {Primary.DataDirectory} with checksums, locale {request.Locale}, "
                + $"encoding {request.Encoding}",
            [Primary.Name], request.Timeout, Guarded(MakeAsync), undo: ("remove the new directory", DiscardAsync));
        Step("begin", "move the new data directory into place; the agent then starts the server", [Primary.Name], NoticeTimeout,
            Guarded(BeginAsync), pointOfNoReturn: true);
        Step(
            "lead", $"wait until {Primary.Name} is the leader and is published", [Primary.Name], NoticeTimeout + Options.RestartTimeout,
            Guarded(LeadAsync));
        Step("stream", "wait until the other nodes have taken a base backup and stream", Others, request.Timeout,
            Guarded(ct => StreamAsync(request.Timeout, ct)));
    }

    private void AddStepsToAdopt(InitializeFacts facts)
    {
        string[] renamed = [.. AdoptionChecks.Renamed(facts, Primary).Select(n => n.Name)];
        _systemId = facts.Nodes.First(n => n.Name == Plan.To).Survey!.Server.SystemIdentifier;
        _replaced = request.Replace ? (facts.Identity!.SystemIdentifier, facts.IdentityRevision, facts.Identity.NextIncarnation) : null;
        _formerSlots = AdoptedSlots.Find(facts);
        _copiedSlots = AdoptedSlots.FindCopied(facts);
        LockStep();
        Step("recheck", "verify that the servers have not changed since planning", All, NoticeTimeout, Guarded(RecheckAsync));
        Step("names", "set each standby's application_name to its node name (ALTER SYSTEM and reload)", renamed, Options.FollowTimeout,
            Guarded(ct => NameAsync(renamed, ct)));
        var record = _replaced is { } old
            ? $"replace system identifier {old.SystemIdentifier} with {_systemId} in etcd, and delete the records of earlier leaders"
            : $"record system identifier {_systemId} in etcd";
        Step("identity", $"{record}; the agents then manage the servers", null, Config.Etcd.Timeout, Guarded(IdentifyAsync),
            pointOfNoReturn: true);
        Step("lead", $"wait until {Primary.Name} is the leader and is published", [Primary.Name], NoticeTimeout, Guarded(LeadAsync));
        if (_formerSlots.Count > 0)
        {
            Step("slots", $"move each standby to its {SlotName.Prefix} slot, then drop {FormerSlotNames} on every node", All,
                NoticeTimeout + Options.FollowTimeout, Guarded(ReplaceSlotsAsync));
        }

        if (_copiedSlots.Count > 0)
        {
            Step("copies", $"drop the standbys' copies of the logical slots {string.Join(", ", _copiedSlots)}", Others,
                NoticeTimeout + Options.FollowTimeout, Guarded(DropCopiesAsync));
        }

        Step("stream", "wait until every standby streams, and verify that no server was restarted", Others is [] ? null : Others,
            Options.FollowTimeout, Guarded(ct => StreamAsync(Options.FollowTimeout, ct)));
    }

    public async Task<InitializeFacts> LookAsync(CancellationToken cancellationToken)
    {
        var health = Store.GetHealthAsync(cancellationToken);
        var nodes = Task.WhenAll(Config.Nodes.Select(n => SurveyAsync(n, cancellationToken)));
        await Task.WhenAll(health, nodes);
        var facts = new InitializeFacts { Config = Config, Store = await health, Nodes = await nodes };
        if (!facts.Store.HasQuorum)
        {
            return facts;
        }

        var state = await ClusterState.ReadAsync(Store, Config, cancellationToken);
        var inherited = InheritedOptions.FromJson((await Store.GetAsync(StoreKeys.Inherited, cancellationToken))?.Value);
        return facts with
        {
            CopiedSlots = inherited?.CopiedSlots ?? [],
            Identity = state.Cluster,
            IdentityRevision = state[StoreKeys.Cluster]?.ModRevision ?? 0,
            Leader = state.Leader,
            LastLeader = state.LastLeader,
            Suspended = state.IsSuspended,
        };
    }

    private async Task<SurveyedNode> SurveyAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        // An agent asks every other server in turn, each within postgres.connect_timeout.
        using var budget = new TimeLimit(Options.HealthCheckTimeout + (4 * Config.Postgres.ConnectTimeout), Time, cancellationToken);
        UpstreamAddress[] others =
            [.. Config.Nodes.Where(n => n.Name != node.Name).Select(n => new UpstreamAddress(n.Name, n.Host, n.Port))];
        try
        {
            return new SurveyedNode(node, await Peers.Node(node.Name).SurveyAsync(others, budget.Token), "");
        }
        catch (PgClusterException e)
        {
            return new SurveyedNode(node, null, e.Message);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new SurveyedNode(node, null, "the request timed out");
        }
    }

    /// <summary>Plans the operation again under the cluster lock, and fails unless the second plan is the same.</summary>
    private async Task<string> RecheckAsync(CancellationToken cancellationToken)
    {
        var facts = await LookAsync(cancellationToken);
        var again = new InitializeOperation(Cluster, request);
        var now = again.Decide(facts);

        // A plan has no steps if a check has failed. Otherwise Decide has also set the fields of the second operation.
        var isSamePlan = now.Steps.Count > 0 && now.To == Plan.To
            && now.Steps.Select(s => (s.Name, s.Node)).SequenceEqual(Plan.Steps.Select(s => (s.Name, s.Node)));
        var hasSameFacts = again._systemId == _systemId && again._replaced == _replaced && again._formerSlots.SequenceEqual(_formerSlots)
            && again._copiedSlots.SequenceEqual(_copiedSlots);
        if (!isSamePlan || !hasSameFacts)
        {
            var changed = now.Checks.FirstOrDefault(c => c.Status == CheckStatus.Failed);
            throw new PgClusterException(
                changed?.Reason ?? Reason.PlanStale,
                changed is null ? "the servers changed after planning" : $"{changed.Name}: {changed.Evidence}");
        }

        foreach (var node in facts.Nodes)
        {
            _startedAt[node.Name] = node.Survey!.StartedAt;
        }

        return "nothing has changed";
    }

    private async Task<string> NameAsync(string[] names, CancellationToken cancellationToken)
    {
        await AtOnce.EachAsync(names, name => Peers.Node(name).AdoptAsync(Token, _systemId!, AddressOf(Primary.Name), cancellationToken));
        return $"application_name set on {string.Join(", ", names)}";
    }

    private async Task<string> MakeAsync(CancellationToken cancellationToken)
    {
        _systemId = await Peers.Node(Primary.Name).MakeServerAsync(Token, request.Locale, request.Encoding, cancellationToken);
        return $"system identifier {_systemId}";
    }

    private async Task<string> DiscardAsync(CancellationToken cancellationToken) =>
        await Peers.Node(Primary.Name).DiscardServerAsync(Token, cancellationToken) ? "removed" : "there was nothing to remove";

    private async Task<string> BeginAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Store.DeleteAsync(StoreKeys.Released, cancellationToken);
            await Peers.Node(Primary.Name).BeginServerAsync(Token, cancellationToken);
        }
        catch (PgClusterException e) when (e.Reason is Reason.PlanStale or Reason.LockLost)
        {
            // The agent answers with these reasons only before it moves the directory.
            throw e.AsUndoSafe();
        }

        return $"{Primary.DataDirectory} has system identifier {_systemId}";
    }

    private async Task<string> IdentifyAsync(CancellationToken cancellationToken)
    {
        var identity = new ClusterRecord(_systemId!, Config.Name, Time.GetUtcNow(), request.Actor)
        {
            FormerSlots = _formerSlots.Count > 0 ? _formerSlots : null,
            CopiedSlots = _copiedSlots.Count > 0 ? _copiedSlots : null,
            Replaces = _replaced?.SystemIdentifier,
            Incarnation = _replaced?.NextIncarnation ?? 1,
        };
        StoreCondition[] asPlanned = _replaced is { } old
            ? [new StoreCondition.ModRevisionIs(StoreKeys.Cluster, old.Revision)]
            : [new StoreCondition.Absent(StoreKeys.Cluster), new StoreCondition.Absent(StoreKeys.LastLeader)];
        var commit = await Store.CommitAsync(
            [
                .. asPlanned,
                new StoreCondition.Absent(StoreKeys.Leader),
                new StoreCondition.CreateRevisionIs(Token.LockKey, Token.LockRevision),
            ],
            [
                identity.Put(),
                new StoreOperation.Delete(StoreKeys.Released),
                .. (_replaced is null ? [] : LeadershipKeys).Select(key => new StoreOperation.Delete(key)),
            ],
            cancellationToken);
        return commit.Succeeded
            ? $"{Config.Name} has system identifier {_systemId}{(identity.Replaces is { } before ? $" instead of {before}" : "")}"
            : throw new PgClusterException(
                Reason.PlanStale, "another caller initialized the cluster first, a node became the leader, or the cluster lock was lost")
            {
                IsUndoSafe = true,
            };
    }

    private async Task<string> LeadAsync(CancellationToken cancellationToken)
    {
        var wanted = new PrimaryAddress(Primary.Host, Primary.Port).ToString();
        await Time.WaitWhileAsync(
            async () => (await Store.GetLeaderAsync(cancellationToken))?.Node != Primary.Name
                || (await Store.GetAsync(Keys.Primary, cancellationToken))?.Value != wanted,
            Poll, cancellationToken);

        return $"{Primary.Name} is the leader, and {wanted} is published";
    }

    private async Task<string> ReplaceSlotsAsync(CancellationToken cancellationToken)
    {
        await UntilDroppedAsync(
            server => server.Slots.Where(s => !s.Logical).Select(s => s.Name).Intersect(_formerSlots.Select(former => former.Name)),
            cancellationToken);
        return $"{FormerSlotNames} dropped";
    }

    private async Task<string> DropCopiesAsync(CancellationToken cancellationToken)
    {
        await UntilDroppedAsync(server => FormerSlotRule.CopiesOn(server, _copiedSlots), cancellationToken);
        return $"the copies of {string.Join(", ", _copiedSlots)} are dropped";
    }

    /// <summary>The agents do the work (<see cref="FormerSlotRule"/>), and finish it even if the step does not.</summary>
    /// <param name="findLeft">The slots that a server has yet to drop.</param>
    private async Task UntilDroppedAsync(Func<PostgresStatus, IEnumerable<string>> findLeft, CancellationToken cancellationToken)
    {
        var began = Time.GetTimestamp();
        foreach (var node in All.Where(n => _startedAt[n] is not null))
        {
            while (findLeft(await ServerOfAsync(node, cancellationToken)).FirstOrDefault() is { } left)
            {
                // Fail shortly before the step times out, so that the error can name the cause.
                if (Time.GetElapsedTime(began) > 0.9 * (NoticeTimeout + Options.FollowTimeout))
                {
                    throw new PgClusterException(
                        Reason.StepTimeout,
                        $"{node} still has slot {left}, which retains WAL; the agents keep trying, so check their logs "
                            + "(if an agent is outdated, upgrade it with Update-PgDaemon)")
                    {
                        Target = node,
                    };
                }

                await Task.Delay(Poll, Time, cancellationToken);
            }
        }
    }

    private async Task<string> StreamAsync(TimeSpan budget, CancellationToken cancellationToken)
    {
        // In an adoption, a node without a server is not waited for, because its agent's base backup may take long.
        var standbys = Others.Where(n => request.New || _startedAt[n] is not null).ToArray();
        var began = Time.GetTimestamp();
        while (true)
        {
            var primary = await Peers.Node(Primary.Name).GetStatusAsync(cancellationToken);
            var missing = await NotStreamingAsync(standbys, primary.Postgres, cancellationToken);
            var changing = missing.Length > 0 ? [] : await ChangingSlotsAsync(standbys, primary.Postgres, cancellationToken);
            if (missing.Length + changing.Count == 0)
            {
                break;
            }

            if (Time.GetElapsedTime(began) > 0.9 * budget)
            {
                throw new PgClusterException(
                    Reason.StepTimeout,
                    missing.Length > 0
                        ? $"not streaming from {Primary.Name} yet: {string.Join(", ", missing)}; the agents keep trying, "
                            + "and their logs show the cause"
                        : $"not streaming through a slot on {Primary.Name} yet: {string.Join(", ", changing)}; the agents keep trying, "
                            + "and their logs show the cause")
                {
                    Target = missing.Concat(changing).First(),
                };
            }

            await Task.Delay(Poll, Time, cancellationToken);
        }

        if (request.New)
        {
            return $"{string.Join(", ", standbys)} stream";
        }

        var restarted = (await LookAsync(cancellationToken)).Nodes
            .Where(n => _startedAt[n.Name] is { } before && n.Survey is { } survey && survey.StartedAt != before).Select(n => n.Name)
            .ToArray();
        return (standbys.Length == 0 ? "no standby has data yet" : $"{string.Join(", ", standbys)} stream")
            + (restarted.Length == 0 ? "; no server was restarted" : $"; {string.Join(", ", restarted)} restarted during the operation");
    }

    /// <summary>
    /// The streaming standbys that have yet to reconnect through their slots. An operation that followed at once would find them
    /// disconnected.
    /// </summary>
    private async Task<IReadOnlyList<string>> ChangingSlotsAsync(
        IEnumerable<string> standbys, PostgresStatus primary, CancellationToken cancellationToken)
    {
        var changing = new List<string>();
        foreach (var name in standbys.Where(name => Config.Rejoin.Slots && !Config.Node(name).Cascades))
        {
            if (!SlotRule.HasActiveSlotOf(name, primary) && !SlotRule.HasForeignSlot(await ServerOfAsync(name, cancellationToken)))
            {
                changing.Add(name);
            }
        }

        return changing;
    }
}
