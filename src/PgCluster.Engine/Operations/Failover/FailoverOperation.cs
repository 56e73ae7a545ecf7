using System.Collections.Concurrent;
using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Pooling;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>
/// What every failover does around the move itself: it looks once more, pauses the poolers and leads them to the new primary.
/// Each <see cref="IClusterManager"/> has a subclass with its list of steps.
/// </summary>
internal abstract class FailoverOperation(ClusterScope cluster, FailoverRequest request)
    : ClusterOperation(cluster, request.Why, request.Actor)
{
    // The poolers that lead to the target; false for one that somebody else has paused.
    private readonly ConcurrentDictionary<string, bool> _resumed = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, PgClusterException> _failedResumes = new(StringComparer.Ordinal);

    // Everything between the first pause and the promotion shares one deadline, which lies before the pauses expire: else clients would
    // be let through to a primary that is gone.
    private CancellationTokenSource? _deadline;
    private PoolerGroup? _poolers;
    private string[] _toLead = [];
    private string[] _toPause = [];
    private IReadOnlyList<string> _notPaused = [];
    private long _pausedAt;
    private bool _areClientsElsewhere;

    /// <summary>The names in the caller's certificate; null without one.</summary>
    private IReadOnlyList<string>? Certificate { get; set; }

    protected FailoverRequest Request => request;

    protected NodeConfig Target => Config.Node(Plan.To!);

    /// <summary>The primary at this moment; null when there is none, or that is not known.</summary>
    protected string? Primary { get; set; }

    protected Promotion? Promotion { get; private set; }

    protected PostgresShutdown? Shutdown { get; set; }

    /// <summary>What is left of the pause.</summary>
    protected TimeSpan PauseLeft => Options.PauseExpiry - (_pausedAt == 0 ? TimeSpan.Zero : Time.GetElapsedTime(_pausedAt));

    protected override string Purpose => $"failover to {Plan.To}";

    protected override string? HeldLockKey => request.HeldLockKey;

    private PoolerTarget Destination => new(new PrimaryAddress(Target.Host, Target.Port));

    private PoolerGroup Poolers => _poolers ?? throw new InvalidOperationException("the recheck comes first");

    public static FailoverOperation For(ClusterScope cluster, FailoverRequest request, IReadOnlyList<string>? certificate = null)
    {
        var failover = cluster.Manager.CreateFailover(cluster, request);
        failover.Certificate = certificate;
        return failover;
    }

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken) =>
        Decide(await Observer.ObserveForFailoverAsync(request, cancellationToken));

    public OperationPlan Decide(ClusterView view)
    {
        _areClientsElsewhere = view.Redirect is { LeadsAway: true };
        _toLead = [.. FailoverChecks.PoolersInUse(view).Where(p => p.Pooler.State != PoolerState.Unreachable).Select(p => p.Name)];
        _toPause = [.. FailoverChecks.PoolersInUse(view).Where(p => p.IsToPause).Select(p => p.Name)];
        var judged = DataLossCheck.Restrict(Cluster.Manager.AssessFailover(view, request, Options), Config, Certificate);
        return MakePlan(judged, () => AddSteps(view, Plan.To!));
    }

    protected abstract void AddSteps(ClusterView view, string target);

    protected void RecheckStep(StepAction recheckNodes) =>
        Step("recheck", "look once more whether the cluster is as this plan found it", null, Options.HealthCheckTimeout, Guarded(async ct =>
        {
            await RecheckAsync(ct);
            return await recheckNodes(ct);
        }));

    protected void PauseStep() =>
        Step(StepNames.Pause, "pause every pooler: clients wait", _toPause, Options.PauseTimeout + TimeSpan.FromSeconds(1),
            Guarded(ct => PauseAsync(_toPause, ct)), undo: ("resume them", ct => ResumeAsync(_toPause, ct)));

    protected void ResumeSteps()
    {
        Step(
            "repoint", $"wait until every pooler leads to {Plan.To}", _toLead, Options.ResumeTimeout,
            ct => LeadAsync(_toLead, isLast: false, ct));
        Step(StepNames.Resume, "resume every pooler", _toPause, Options.PauseExpiry, ct => ServeAsync(_toPause, ct), triesAgain: true);
        Step(
            "publish", $"confirm that etcd names {Plan.To}", null, Options.FollowTimeout, ct => ConfirmPublishedAsync(Target, ct),
            triesAgain: true);
    }

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(Timeout.InfiniteTimeSpan, Time);
        (_deadline, Primary) = (deadline, Plan.From);
        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report with { NewPrimary = Primary, Timeline = Promotion?.Timeline ?? 0, SwitchLsn = Shutdown?.CheckpointLsn.ToString() };
    }

    /// <summary>Also ends a step when the shared deadline is over.</summary>
    protected override StepAction Guarded(StepAction step) => base.Guarded(async cancellationToken =>
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _deadline!.Token);
        var hasBegun = false;
        try
        {
            linked.Token.ThrowIfCancellationRequested();
            hasBegun = true;
            return await step(linked.Token);
        }
        catch (OperationCanceledException e) when (_deadline.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new PgClusterException(
                Reason.StepTimeout,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{(Options.PauseTimeout + Options.MigrateTimeout).TotalSeconds:0.###} s (pause_timeout + migrate_timeout) after the "
                        + $"pause began there is no new primary"),
                e)
            {
                IsUndoSafe = !hasBegun,
            };
        }
    });

    protected string Promoted(Promotion promotion)
    {
        (Promotion, Primary) = (promotion, Plan.To);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"timeline {promotion.Timeline}, writable after {promotion.PromotedMs:0} ms, published after {promotion.PublishedMs:0.0} ms "
                + $"more");
    }

    /// <summary>
    /// Waits until the store names that node, and every pooler of the plan leads to it: whoever is the primary when a move is undone.
    /// </summary>
    protected async Task<string> LeadToAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        await ConfirmPublishedAsync(node, cancellationToken);
        return _toLead.Length > 0
            ? await RepointAsync(_toLead, node, cancellationToken)
            : $"the store names {node.Name}";
    }

    /// <summary>
    /// Refuses a plan that was made before the primary was published anew, or before the clients were led elsewhere or back.
    /// </summary>
    private async Task RecheckAsync(CancellationToken cancellationToken)
    {
        var published = await Store.GetAsync(Keys.Primary, cancellationToken);
        if ((published?.ModRevision ?? 0) != Plan.Revision)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"the primary was published anew (now {published?.Value ?? "nobody"}) after the plan was made");
        }

        // The plan pauses and re-points poolers exactly when they lead to this cluster.
        var redirect = await Store.GetRedirectAsync(cancellationToken);
        if ((redirect is { LeadsAway: true }) != _areClientsElsewhere)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"the clients were led to {redirect?.ToString() ?? "the primary"} after the plan was made");
        }

        _poolers = await PoolerGroup.FindAsync(Store, Peers, Config, cancellationToken);

        // The clients of a forced failover have lost their primary already.
        if (redirect is not { LeadsAway: true } && !Plan.Forced)
        {
            using var soon = new TimeLimit(Options.HealthCheckTimeout / 4, Time, cancellationToken);
            await Task.WhenAll(
                _poolers.PreparePauseAsync(_toPause, soon.Token),
                _poolers.RefuseUnplannedAsync(_toPause, Options, Time, cancellationToken));
        }
    }

    private async Task<string> PauseAsync(string[] poolers, CancellationToken cancellationToken)
    {
        _pausedAt = Time.GetTimestamp();
        _deadline!.CancelAfter(Options.PauseTimeout + Options.MigrateTimeout);
        var pauses = string.Create(CultureInfo.InvariantCulture, $"poolers, each for {Options.PauseExpiry.TotalSeconds:0.###} s at most");
        if (Plan.Forced)
        {
            _notPaused = await Poolers.TryPauseAsync(poolers, Plan.Id, Actor, Options, cancellationToken);
            return $"{poolers.Length - _notPaused.Count} {pauses}"
                + string.Concat(_notPaused.Select(name => $"; {name} is not paused, because transactions wait for {Plan.From}"));
        }

        using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var terminate = request.BlockerPolicy == BlockerPolicy.Terminate
            ? TerminateBlockersAsync(over.Token, cancellationToken)
            : Task.FromResult(0);
        try
        {
            await Poolers.PauseAsync(poolers, Plan.Id, Actor, Options, cancellationToken);
        }
        finally
        {
            await over.CancelAsync();
        }

        var terminated = await terminate;
        return $"{poolers.Length} {pauses}{(terminated > 0 ? $"; {terminated} sessions terminated" : "")}";
    }

    /// <summary>Terminates what is still open after half of the pause's time, and says how many sessions that were.</summary>
    /// <param name="paused">Ends the wait: every pooler was paused before it came to that.</param>
    /// <param name="cancellationToken">
    /// Ends the call too; the pause, whose end the first session's death may be, does not, or the count would be lost.
    /// </param>
    private async Task<int> TerminateBlockersAsync(CancellationToken paused, CancellationToken cancellationToken)
    {
        var agent = Peers.Node(Plan.From!);
        IReadOnlyList<PauseBlocker> blockers;
        try
        {
            await Task.Delay(Options.PauseTimeout / 2, Time, paused);
            blockers = await agent.GetOpenTransactionsAsync(Options.PauseTimeout / 2, paused);
        }
        catch (OperationCanceledException)
        {
            return 0;
        }
        catch (PgClusterException e) when (e.Reason == Reason.ForeignAgent)
        {
            // The plan has said that nobody sees them.
            return 0;
        }

        return blockers.Count == 0 ? 0 : await agent.TerminateSessionsAsync(Token, [.. blockers.Select(b => b.Pid)], cancellationToken);
    }

    private async Task<string> ResumeAsync(string[] poolers, CancellationToken cancellationToken) =>
        SincePaused(await Poolers.ResumeAsync(poolers, Plan.Id, cancellationToken));

    /// <summary>
    /// Waits until each pooler leads to the target, and resumes it then, none before: its clients would meet a primary that is gone. Nobody
    /// waits for one that is late.
    /// </summary>
    private async Task<string> LeadAsync(string[] poolers, bool isLast, CancellationToken cancellationToken)
    {
        var unseen = new ConcurrentBag<string>();
        var began = Time.GetTimestamp();
        await AtOnce.EachAsync([.. poolers.Where(name => !_resumed.ContainsKey(name))], async name =>
        {
            var isLed = false;
            try
            {
                if (!await Poolers.Keeper(name).ConfirmTargetAsync(Destination, cancellationToken))
                {
                    unseen.Add(name);
                }

                isLed = true;
                _resumed[name] = await Poolers.ResumeAsync(name, Plan.Id, cancellationToken);
            }
            catch (PgClusterException e) when (isLed)
            {
                // It leads to the target: the next step, if there is one, asks it again to go on.
                _failedResumes[name] = e;
                if (isLast)
                {
                    throw;
                }
            }
            catch (OperationCanceledException e)
                when (cancellationToken.IsCancellationRequested && (isLed || _failedResumes.ContainsKey(name)))
            {
                throw _failedResumes.GetValueOrDefault(name)
                    ?? new PgClusterException(Reason.StepTimeout, $"the pooler leads to {Target.Name}, but was not resumed in time", e);
            }
            catch (OperationCanceledException e) when (cancellationToken.IsCancellationRequested)
            {
                var waited = Time.GetElapsedTime(began).TotalSeconds;
                var why = await WhyLateAsync(name);
                throw new PgClusterException(
                    Reason.StepTimeout,
                    string.Create(CultureInfo.InvariantCulture, $"the pooler does not lead to {Target.Name} after {waited:0.#} s: {why}"),
                    e);
            }
        });
        return Describe(poolers.Length, Target, [.. unseen.Order(StringComparer.Ordinal)]);
    }

    /// <summary>Goes on with the poolers that were late. One that never leads to the target resumes by its expiry.</summary>
    private async Task<string> ServeAsync(string[] poolers, CancellationToken cancellationToken)
    {
        await LeadAsync(poolers, isLast: true, cancellationToken);
        var served = SincePaused(PoolerGroup.Describe(poolers.Length, [.. poolers.Where(name => !_resumed[name])]));
        await AtOnce.EachAsync(_notPaused, name => Poolers.Keeper(name).DropStraysAsync(Destination, cancellationToken));
        return served;
    }

    private string SincePaused(string what) =>
        string.Create(
            CultureInfo.InvariantCulture, $"{what}, {Time.GetElapsedTime(_pausedAt).TotalMilliseconds:0} ms after the pause began");

    /// <summary>What a pooler's proxy says of it.</summary>
    private async Task<string> WhyLateAsync(string pooler)
    {
        using var budget = new CancellationTokenSource(Config.Etcd.Timeout, Time);
        try
        {
            var report = ProxyReport.FromJson((await Store.GetAsync(StoreKeys.Proxies + pooler, budget.Token))?.Value ?? "");
            return report is null ? "it has no proxy" : report.Mistake ?? report.Error ?? "see the log of its proxy";
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            return "see the log of its proxy";
        }
    }

    private async Task<string> RepointAsync(string[] poolers, NodeConfig node, CancellationToken cancellationToken)
    {
        var unseen = await Poolers.ConfirmTargetAsync(
            poolers, new PoolerTarget(new PrimaryAddress(node.Host, node.Port)), cancellationToken);
        return Describe(poolers.Length, node, unseen);
    }

    private static string Describe(int poolers, NodeConfig node, IReadOnlyCollection<string> unseen)
    {
        var confirmed = $"{poolers - unseen.Count} poolers lead to {node.Name}";
        return unseen.Count == 0 ? confirmed : $"{confirmed}; of {string.Join(", ", unseen)} pgsql-cluster-manager's agent does not say it";
    }

    private async Task<string> ConfirmPublishedAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        var expected = new PrimaryAddress(node.Host, node.Port).ToString();
        while (true)
        {
            var entry = await Store.GetAsync(Keys.Primary, cancellationToken);
            if (entry?.Value == expected)
            {
                return string.Create(CultureInfo.InvariantCulture, $"{expected} at revision {entry.ModRevision}");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(20), Time, cancellationToken);
        }
    }
}
