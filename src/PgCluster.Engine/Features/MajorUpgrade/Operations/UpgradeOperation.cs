using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;
using static System.FormattableString;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>
/// Rehearses a major upgrade, and runs it. Until the cutover, every node's data directory stays that of the old version. After it, the
/// agents need no client (<see cref="UpgradeRule"/>), so the last steps only wait.
/// </summary>
internal sealed class UpgradeOperation(ClusterScope cluster, MajorUpgradeRequest request)
    : VersionChangeOperation(cluster, request.Why, request.Actor), IOperation<PgCluster.MajorUpgrade>
{
    private static readonly TimeSpan RehearsalLease = TimeSpan.FromMinutes(2);

    // The recheck replaces the layout, and the steps add their results to the details.
    private UpgradeAssessment? _assessment;
    private string _synchronousStandbyNames = "";
    private Lsn _checkpoint;
    private UpgradedData? _data;
    private bool _hasRolledBack;

    public PgCluster.MajorUpgrade Details
    {
        get => Assessment.Details;
        private set => _assessment = Assessment with { Details = value };
    }

    /// <summary>The user's checks of the rehearsal's server. They return an error, or null.</summary>
    public Func<RehearsalServer, Task<string?>>? Verify { get; init; }

    protected override string NothingToDo => $"the cluster already runs PostgreSQL {request.To}";

    private UpgradeAssessment Assessment => _assessment ?? throw new InvalidOperationException("the upgrade has not been planned");

    private UpgradeLayout Layout => Assessment.Layout ?? throw new InvalidOperationException("the plan has no steps");

    private string Primary => Layout.Primary;

    private IUpgradeAgent Agent => Peers.Upgrades(Primary);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (request.SkipRehearsal && (request.RehearseOnly || request.WithData || Verify is not null))
        {
            throw new PgClusterException(Reason.InvalidArgument, "the rehearsal cannot be skipped when another option requires it");
        }

        _assessment = await new UpgradePlanner(Cluster).AssessAsync(request, cancellationToken);
        var kind = request.RehearseOnly ? OperationKinds.UpgradeRehearsal : OperationKinds.MajorUpgrade;
        return CreatePlan(Assessment.View.Judged(kind, Assessment.Checks), Assessment.Layout is null ? () => { } : AddSteps);
    }

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report with { Upgrade = Details, Outcome = _hasRolledBack ? OperationOutcome.RolledBack : report.Outcome };
    }

    private void AddSteps()
    {
        Step("rehearse", $"upgrade a temporary copy of the {(request.WithData ? "data" : "schema")}, and measure the pause",
            request.SkipRehearsal ? [] : [Primary], UnlimitedTimeout, RehearseAsync);
        if (request.RehearseOnly)
        {
            return;
        }

        var waits = new UpgradeWaits(Cluster);
        var backsUp = TakesBackups(Assessment.View);
        string[] nodes = [Primary, .. Layout.Standbys];
        LockStep();
        Step("prepare", $"run initdb of PostgreSQL {request.To} beside the data directory", [Primary], CheckpointTimeout,
            Guarded(PrepareAsync), ("the agents remove the new directories", null));
        Step("catch-up", "run CHECKPOINT, and wait until the standbys have replayed it", nodes, CheckpointTimeout, Guarded(CatchUpAsync));
        Step("recheck", "verify that the cluster has not changed since planning", null, CheckpointTimeout, Guarded(RecheckAsync));
        PauseAndHoldSteps(Assessment.View, CatchUpAsync, Begin);
        Step(StepNames.Stop, "stop the primary, after the archive and the consumers of logical slots have its WAL", [Primary], StopTimeout,
            InPause(async ct => $"shutdown checkpoint {_checkpoint = await Agent.StopAsync(Token, ct)}"));
        Step("prove", "verify that each standby has replayed the shutdown checkpoint", Layout.Standbys, Options.MigrateTimeout,
            // _checkpoint is where the checkpoint record begins, so the replay must be beyond that position.
            InPause(ct => ReplayAsync(Token, new(_checkpoint.Value + 1), ct)));
        Step("upgrade", "run pg_upgrade --link, and stop the standbys", nodes, UnlimitedTimeout, InPause(ConvertAsync));
        Step("link", "copy the new catalogs to the standbys, and link their own files", nodes, UnlimitedTimeout, InPause(async ct =>
        {
            await AtOnce.EachAsync(nodes, node => Peers.Upgrades(node).LinkAsync(Token, _checkpoint, ct));
            return "";
        }));
        CutoverSteps(request.To, (state, ct) => CommitAsync(state, backsUp, ct));
        Step("sample", "collect coarse statistics, which this version's pg_upgrade does not transfer",
            request.To < UpgradeRule.FirstToKeepStatistics ? [Primary] : [], UnlimitedTimeout, IfUpgraded(SampleAsync));
        ResumeSteps();
        Step("stream", "wait until the standbys stream", Layout.Starting, UnlimitedTimeout,
            IfUpgraded(ct => waits.ForNodesAsync(Layout.Starting, ct)));
        Step("analyze", "wait until the leader has collected the statistics", null, UnlimitedTimeout, IfUpgraded(async ct =>
        {
            await waits.ForStatisticsAsync(ct);
            Details = Details with { UnanalyzedTables = (await ReadStateAsync(ct)).Upgrade?.UnanalyzedTables ?? [] };
            return string.Join("; ", Details.UnanalyzedTables.Select(table => $"could not analyze {table}"));
        }));
        if (backsUp)
        {
            Step("backup", "wait until the leader has upgraded the stanza and taken a full backup", null, UnlimitedTimeout,
                IfUpgraded(ct => waits.ForBackupAsync(Plan.Id, ct)));
        }
    }

    private async Task<string> RehearseAsync(CancellationToken cancellationToken)
    {
        var result = await Agent.RehearseAsync(new(Plan.Id, request.To, request.WithData, Verify is not null), cancellationToken);
        Details = Details with { ExpectedPauseSeconds = PauseForecast.Measured(result) };
        if (result.Server is { } server && await VerifyAsync(server, cancellationToken) is { } error)
        {
            throw new PgClusterException(Reason.VerificationFailed, $"your checks of the upgraded copy failed: {error}");
        }

        var check = Assessment.Forecast.Check(Details.ExpectedPauseSeconds, isFinal: true);
        ThrowIfFailed([check]);
        return check.Evidence;
    }

    private async Task<string?> VerifyAsync(RehearsalServer server, CancellationToken cancellationToken)
    {
        try
        {
            await using var renewal = new Renewal(ct => Agent.KeepRehearsalAsync(Plan.Id, RehearsalLease, ct), RehearsalLease / 6, Time);
            return await Verify!(server).WaitAsync(cancellationToken);
        }
        finally
        {
            using var limit = new CancellationTokenSource(RehearsalLease, Time);
            await Agent.KeepRehearsalAsync(Plan.Id, TimeSpan.Zero, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<string> PrepareAsync(CancellationToken cancellationToken)
    {
        await Agent.PrepareAsync(Token, request.To, cancellationToken);
        return "";
    }

    private async Task<string> CatchUpAsync(CancellationToken cancellationToken)
    {
        var position = (await ServerOfAsync(Primary, cancellationToken)).FlushLsn ?? Lsn.Zero;
        await CheckpointAsync(Primary, cancellationToken);
        using var limit = new TimeLimit(Options.FollowTimeout, Time, cancellationToken);
        try
        {
            return await ReplayAsync(null, position, limit.Token);
        }
        catch (OperationCanceledException e) when (limit.IsOver)
        {
            throw new PgClusterException(Reason.NodeNotReady, $"a standby did not replay {position} within failover.follow_timeout", e)
            { Remedy = "repeat the command when Get-PgClusterNode shows no lag" };
        }
    }

    private async Task<string> ReplayAsync(OperationToken? token, Lsn position, CancellationToken cancellationToken)
    {
        await AtOnce.EachAsync(Layout.Standbys, node => Peers.Node(node).WaitForReplayAsync(token, position, cancellationToken));
        return "";
    }

    /// <summary>Repeats the checks under the cluster lock. The rehearsal ran without the lock, and may have taken hours.</summary>
    private async Task<string> RecheckAsync(CancellationToken cancellationToken)
    {
        var view = await Observer.ObserveAsync(cancellationToken);
        var planned = Assessment.View;
        var layout = view.Primary is { } primary ? UpgradeLayout.Of(view, primary, Config, Layout.RollbackNode) : null;
        string? change;
        if (layout?.Primary != Primary)
        {
            change = $"{Primary} no longer responds as the primary";
        }
        else if (layout.RollbackNode != Layout.RollbackNode || !layout.Standbys.SequenceEqual(Layout.Standbys))
        {
            change = $"the standbys have changed ({string.Join(", ", view.Nodes.Select(node => $"{node.Name} is {node.Node.State}"))})";
        }
        else if (view.Primary!.Settings?.Revision != planned.Primary!.Settings?.Revision)
        {
            change = "the settings have changed";
        }
        else
        {
            change = null;
        }

        if (change is not null)
        {
            throw new PgClusterException(Reason.PlanStale, change) { Remedy = "repeat the command" };
        }

        _assessment = Assessment with { Layout = layout };
        _synchronousStandbyNames = view.Primary!.Postgres!.SynchronousStandbyNames;
        ThrowIfFailed(
        [
            .. UpgradeChecks.OfCluster(view, await ReadStateAsync(cancellationToken), Layout, Config),
            .. UpgradeDataChecks.Run(
                await Agent.SurveyAsync(cancellationToken), Details.From, view.Primary.Postgres.Timeline, Config.Backup),
        ]);
        return "";
    }

    /// <summary>Creates the upgrade's first record. Throws if the leader or the system identifier has changed since planning.</summary>
    private UpgradeRecord Begin(ClusterState state)
    {
        if (state.Leader is not { } leader || leader.Node != Primary || state.Cluster?.SystemIdentifier is not { } identifier
            || identifier != Assessment.View.Primary!.Postgres!.SystemIdentifier)
        {
            throw new PgClusterException(Reason.PlanStale, $"{Primary} is no longer the leader");
        }

        return new(Plan.Id, UpgradePhases.Begun, Details.From, request.To, identifier, Primary, leader.Term)
        {
            RollbackNode = Layout.RollbackNode, EarlierIdentifiers = state.Upgrade?.ReplacedIdentifiers.ToArray(),
        };
    }

    private async Task<string> ConvertAsync(CancellationToken cancellationToken)
    {
        var converting = Agent.ConvertAsync(Token, _checkpoint, cancellationToken);
        await AtOnce.EachAsync(Layout.Standbys, node => Peers.Upgrades(node).StopAsync(Token, cancellationToken));
        _data = await converting;
        return $"new system identifier {_data.SystemIdentifier}";
    }

    private Task<bool> CommitAsync(ClusterState state, bool backsUp, CancellationToken cancellationToken)
    {
        // With synchronous.mode manual, the operator's synchronous_standby_names stays. Otherwise the new primary starts with a list that
        // has only the standbys that start with it.
        var isManual = ClusterPolicy.Apply(state.Policy, Config).Synchronous.Mode == SynchronousMode.Manual;
        var list = isManual ? SynchronousList.Parse(_synchronousStandbyNames) : Layout.Synchronous;
        var cutover = new UpgradeCutover(
            Time.GetUtcNow(), _data!, isManual ? null : list.Text, state.LastLeader! with { Lsn = _checkpoint }, state.Synchronous);
        var suspension = Layout.RollbackNode is not { } node ? null : new NodeSuspension
        {
            Cluster = Plan.Cluster, Name = node, Owner = Actor, Since = cutover.At, KeepsStopped = true,
            Why = $"it keeps PostgreSQL {Details.From} until Complete-PgClusterUpgrade",
        };
        return new UpgradeTransactions(Store, state).CutOverAsync(cutover, list.Of(Primary, 1), suspension, backsUp, cancellationToken);
    }

    /// <summary>
    /// Collects coarse statistics in the time that the pause has left. A failure is only reported: slow query plans are better than
    /// disconnected clients, and the leader analyzes every table afterwards.
    /// </summary>
    private async Task<string> SampleAsync(CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(RestOfPause(), Time, cancellationToken);
        var sampling = Peers.Upgrades(Leader!).AnalyzeAsync(limit.Token);
        await sampling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return sampling.IsCompletedSuccessfully ? "" : $"incomplete: {sampling.Exception?.InnerException?.Message ?? "no time was left"}";
    }

    private TimeSpan RestOfPause() =>
        TimeSpan.FromTicks(Math.Max(0, (Assessment.Forecast.Deadline(Details.ExpectedPauseSeconds) - TimeInPause).Ticks));

    /// <summary>
    /// Wraps a step that runs while clients wait. It times out early enough for the old version to be started again before the poolers
    /// disconnect those clients.
    /// </summary>
    private StepAction InPause(StepAction step) => Guarded(async cancellationToken =>
    {
        using var limit = new TimeLimit(RestOfPause(), Time, cancellationToken);
        try
        {
            return await step(limit.Token);
        }
        catch (OperationCanceledException e) when (limit.IsOver)
        {
            throw new PgClusterException(Reason.StepTimeout, Invariant($"the pause reached its limit of {TimeInPause.TotalSeconds:0} s"), e)
            { Remedy = "rehearse with -WithData, and raise the poolers' query_wait_timeout" };
        }
    });

    /// <summary>
    /// Wraps a step that needs the new version. The step is skipped if no primary has started. If the agents have returned to the old
    /// version, the first such step fails, and the later ones are skipped.
    /// </summary>
    private StepAction IfUpgraded(StepAction step) => async cancellationToken =>
    {
        if (Leader is null || _hasRolledBack)
        {
            return "skipped";
        }

        var state = await ReadStateAsync(cancellationToken);
        _hasRolledBack = state.Upgrade?.RunsNewVersion == false;
        if (_hasRolledBack)
        {
            throw new PgClusterException(
                Reason.RolledBack, $"the cluster has returned to PostgreSQL {Details.From}; Get-PgClusterHistory shows the cause");
        }

        return await step(cancellationToken);
    };

    private void ThrowIfFailed(IReadOnlyList<PreflightCheck> checks)
    {
        if ((Plan with { Checks = checks }).Refusal is { } refusal)
        {
            throw refusal;
        }
    }
}
