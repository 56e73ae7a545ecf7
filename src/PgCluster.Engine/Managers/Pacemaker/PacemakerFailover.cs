using System.Globalization;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>The planned failover under Pacemaker. It requests the move, waits for it, and always removes the constraint.</summary>
internal sealed class PacemakerFailover(ClusterScope cluster, FailoverRequest request, PacemakerAgents agents)
    : FailoverOperation(cluster, request)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    // True from the request for the move, even if that fails, until its location constraint has been removed from Pacemaker.
    private bool _mayHaveConstraint;

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (await base.PlanAsync(cancellationToken) is { Steps.Count: > 0, To: { } target })
        {
            var simulation = await SimulateAsync(target, cancellationToken);
            Plan = Plan with
            {
                Checks = [.. Plan.Checks, simulation],
                Steps = simulation.Status == CheckStatus.Failed ? [] : Plan.Steps,
                Forecast = simulation.Status == CheckStatus.Passed ? $"Pacemaker would run these actions: {simulation.Evidence}" : null,
            };
        }

        return Plan;
    }

    protected override void AddSteps(ClusterView view, string target)
    {
        var from = view.Primary!.Name;

        // "Pgcm" is pgsql-cluster-manager, whose agent can neither run a checkpoint nor restart an old primary.
        var isPgcm = view.Primary.IsPgcm;

        // The nodes that must stream from the target at the end. An old primary whose agent does not remove the lock file stays stopped,
        // and Pacemaker runs nothing on a node that is offline or in standby mode.
        string[] standbys = [.. view.Nodes
            .Where(n => n.Name != target && n.Answers)
            .Where(n => !(isPgcm && n.Name == from))
            .Where(n => view.Pacemaker?.Of(n.Name) is { IsOnline: true, InStandby: false })
            .Select(n => n.Name)];

        LockStep();

        // Two steps observe every node and may have to repeat that. A host that is down uses up the timeout each time.
        var observationTime = Options.HealthCheckTimeout * 2;
        RecheckStep(RecheckNodesAsync, extraTime: observationTime);
        WaitStep();
        if (!isPgcm)
        {
            CheckpointStep(from);
        }

        PauseStep();
        Step(StepNames.Move, $"ask Pacemaker to move the primary from {from} to {target}", [target], Options.MigrateTimeout,
            Guarded(MoveAsync), undo: ("remove the constraint (always done at the end), and wait for a primary", UndoMoveAsync),
            atEnd: ClearAsync);
        Step(StepNames.Promote, $"wait until {target} accepts writes, and publish its address", [target], Options.MigrateTimeout,
            Guarded(PromoteAsync), pointOfNoReturn: true);
        ResumeSteps();
        Step("clear", "remove the constraint that moved the primary", [target], Options.MigrateTimeout, ClearAsync);
        var whoStreams = isPgcm
            ? "wait until the other standbys"
            : $"start {from} as a standby if that is safe, and wait until all standbys";
        Step("settle", $"{whoStreams} stream from {target}",
            standbys, Options.FollowTimeout + observationTime, ct => SettleAsync(standbys, ct));
    }

    /// <summary>Reports Pacemaker's own simulation of the move.</summary>
    private async Task<PreflightCheck> SimulateAsync(string target, CancellationToken cancellationToken)
    {
        const string Name = PreflightCheck.PacemakerWouldDo;
        using var budget = new TimeLimit(Config.Pacemaker.QueryTimeout * 3, Time, cancellationToken);
        try
        {
            var actions = await agents.AnyAsync(target, agent => agent.SimulateMoveAsync(target, budget.Token));
            return actions.Count > 0
                ? new PreflightCheck(Name, CheckStatus.Passed, string.Join("; ", actions))
                : new PreflightCheck(
                    Name, CheckStatus.Failed, $"Pacemaker would take no action on a request to move the primary to {target}",
                    "run crm_simulate --live-check -s to see why", Reason.TargetNotEligible);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return new PreflightCheck(
                Name, CheckStatus.Warning, $"could not simulate the move in Pacemaker: {e.Message}",
                "check that crm_simulate is installed on the nodes");
        }
    }

    /// <summary>Verifies that Pacemaker still reports the planned primary, and the target as its synchronous standby.</summary>
    private async Task<string> RecheckNodesAsync(CancellationToken cancellationToken)
    {
        PacemakerReport? seen = null;
        try
        {
            while (true)
            {
                var nodes = await Observer.ObserveNodesAsync(cancellationToken);
                var target = Of(nodes, Target.Name);
                ThrowIfChanged(Of(nodes, Plan.From!), target);

                // pgsql-cluster-manager's agent does not report Pacemaker's state, so another agent is used, as for the move.
                seen = target.IsPgcm ? nodes.Select(n => n.Pacemaker).FirstOrDefault(p => p is { Error: null }) : target.Pacemaker;
                if (seen is { Error: null } && seen.Primary == Plan.From && seen.Synchronous == Target.Name)
                {
                    return string.Create(
                        CultureInfo.InvariantCulture,
                        $"revision {Plan.Revision}, {Target.Name} is the synchronous standby and has replayed "
                            + $"{target.Postgres?.ReplayLsn?.ToString() ?? "to an unknown position"}");
                }

                var lacksOnlySynchronousStandby = seen is { Error: null, Synchronous: null } && seen.Primary == Plan.From;
                if (!lacksOnlySynchronousStandby)
                {
                    throw Stale(seen, null);
                }

                // The resource agent briefly names no synchronous standby when a standby connects or disconnects.
                await Task.Delay(PollInterval, Time, cancellationToken);
            }
        }
        catch (OperationCanceledException e) when (seen is not null)
        {
            throw Stale(seen, e);
        }
    }

    private static void ThrowIfChanged(NodeObservation primary, NodeObservation target)
    {
        if (new[] { primary, target }.FirstOrDefault(n => !n.Answers) is { } silent)
        {
            throw new PgClusterException(
                Reason.AgentUnreachable, $"the agent of {silent.Name} does not respond: {silent.Node.Evidence}") { Target = silent.Name };
        }

        if (!primary.IsRunningPrimary)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"{primary.Name} is now {primary.Node.Role} and {primary.Node.State}") { Target = primary.Name };
        }
    }

    private PgClusterException Stale(PacemakerReport? seen, Exception? inner) => new(
        Reason.PlanStale,
        $"Pacemaker now reports {seen?.Primary ?? "no node"} as the primary and {seen?.Synchronous ?? "no node"} as the synchronous "
            + $"standby{(seen?.Error is { } error ? $": {error}" : "")}",
        inner) { Target = Target.Name };

    private async Task<string> MoveAsync(CancellationToken cancellationToken)
    {
        // From here on, Pacemaker decides which node is the primary.
        _mayHaveConstraint = true;
        Primary = null;
        await agents.AnyAsync(Target.Name, agent => agent.MoveAsync(Token, Target.Name, cancellationToken));
        return $"Pacemaker was asked to move the primary to {Target.Name}";
    }

    private async Task<string> PromoteAsync(CancellationToken cancellationToken)
    {
        try
        {
            return Promoted(
                await agents.AnyAsync(Target.Name, agent => agent.WaitForPromotionAsync(Token, Target.Name, cancellationToken)));
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // PgCluster has recorded no decision. Once the constraint is removed, Pacemaker chooses a primary and the undo waits for it.
            throw new PgClusterException(Reason.PlanStale, $"Pacemaker did not promote {Target.Name} in time: {e.Message}", e)
            {
                Target = Target.Name,
                Remedy = "find the cause with crm_mon -1 -A -f; if Pacemaker only needs more time, raise failover.migrate_timeout",
                IsUndoSafe = true,
            };
        }
    }

    /// <summary>
    /// Waits until Pacemaker and etcd agree on a primary, which may be the old one or the target. The poolers are repointed to it before
    /// they are resumed.
    /// </summary>
    private async Task<string> UndoMoveAsync(CancellationToken cancellationToken)
    {
        var cleared = await ClearAsync(cancellationToken);
        while (true)
        {
            var nodes = await Observer.ObserveNodesAsync(cancellationToken);
            if (nodes.FirstOrDefault(n => n.IsRunningPrimary && (n.IsPgcm || n.Pacemaker?.Primary == n.Name)) is { Name: var name })
            {
                Primary = name;
                return $"{cleared}; {name} is {(name == Plan.From ? "still " : "")}the primary, "
                    + $"and {await RepointToAsync(Config.Node(name), cancellationToken)}";
            }

            await Task.Delay(PollInterval, Time, cancellationToken);
        }
    }

    /// <summary>
    /// Removes the constraint through any agent. If no node was promoted, the old primary's agent is asked first: the target's host may be
    /// down, and waiting for it would prolong the pause.
    /// </summary>
    private async Task<string> ClearAsync(CancellationToken cancellationToken)
    {
        if (!_mayHaveConstraint)
        {
            return "there was no constraint to remove";
        }

        await agents.ClearMoveAsync(Time, Promotion is null ? Plan.From! : Target.Name, cancellationToken);
        _mayHaveConstraint = false;
        return "the constraint was removed";
    }

    /// <summary>
    /// Has the old primary restarted as a standby if that is allowed, and waits until these nodes stream from the target.
    /// </summary>
    private async Task<string> SettleAsync(string[] nodes, CancellationToken cancellationToken)
    {
        var pending = nodes.ToList();
        var noteOnOldPrimary = "";
        if (!Config.Pacemaker.ClearLockFile)
        {
            pending.Remove(Plan.From!);
            noteOnOldPrimary = $"; {Plan.From} stays stopped (pacemaker.clear_lock_file is false)";
        }
        else if (!pending.Contains(Plan.From!))
        {
            noteOnOldPrimary = $"; {Plan.From} was not restarted by PgCluster";
        }
        else
        {
            noteOnOldPrimary = "; " + await BringBackAsync(Plan.From!, cancellationToken);
        }

        var evidenceOf = new Dictionary<string, string>(StringComparer.Ordinal);
        try
        {
            while (pending.Count > 0)
            {
                foreach (var node in (await Observer.ObserveNodesAsync(cancellationToken)).Where(n => pending.Contains(n.Name)))
                {
                    evidenceOf[node.Name] = node.Node.Evidence;
                    if (Streams(node))
                    {
                        pending.Remove(node.Name);
                    }
                }

                await Task.Delay(PollInterval, Time, cancellationToken);
            }
        }
        catch (OperationCanceledException e) when (pending.Count > 0)
        {
            var problems = pending.Select(name => $"{name} does not stream from {Target.Name}: {evidenceOf.GetValueOrDefault(name)}");
            throw new PgClusterException(Reason.StepTimeout, string.Join("; ", problems), e) { Target = pending[0] };
        }

        return $"{string.Join(", ", nodes.Where(evidenceOf.ContainsKey))} stream from {Target.Name}{noteOnOldPrimary}";
    }

    private bool Streams(NodeObservation node)
    {
        // The agent of pgsql-cluster-manager reports no timeline, so the timeline of such a node is not compared.
        if (node.Node is not { Role: NodeRole.Standby, State: NodeState.Running } || node.Node.Upstream != Target.Name
            || (!node.IsPgcm && node.Node.Timeline < Promotion!.Timeline))
        {
            return false;
        }

        // The old primary counts only when its agent has cleared any failure that Pacemaker counted during the restart.
        return node.Name != Plan.From || node.Pacemaker?.Of(node.Name) is not { Failures.Count: > 0 };
    }

    /// <summary>Waits until Pacemaker has stopped the old primary, and then has its agent bring it back as a standby.</summary>
    private async Task<string> BringBackAsync(string name, CancellationToken cancellationToken)
    {
        await Time.WaitWhileAsync(
            async () => await TryGetStatusAsync(name, cancellationToken)
                is { Postgres.PostmasterPid: not 0, Postgres.Role: NodeRole.Primary },
            PollInterval, cancellationToken);

        return await agents.Of(name).SettleAsync(Token, AddressOf(Target.Name), cancellationToken);
    }

    private static NodeObservation Of(IEnumerable<NodeObservation> nodes, string name) =>
        nodes.FirstOrDefault(n => n.Name == name)
        ?? throw new PgClusterException(Reason.NodeNotFound, $"no node is named {name}") { Target = name };

    private async Task<NodeReport?> TryGetStatusAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            return await Peers.Node(name).GetStatusAsync(cancellationToken);
        }
        catch (PgClusterException)
        {
            return null;
        }
    }
}
