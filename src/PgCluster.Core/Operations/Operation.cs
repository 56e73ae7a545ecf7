namespace PgCluster.Core.Operations;

/// <summary>
/// The frame of every change: plan, run, report. A subclass judges what it finds by pure checks, and writes each of its steps once,
/// with <see cref="Step"/>. <see cref="OperationRunner"/> has the rule by which steps are run and undone.
/// </summary>
internal abstract class Operation(TimeProvider time, TimeSpan undoBudget, string why, string actor) : IOperation
{
    /// <summary>The budget of a copy: it takes as long as it takes, and can be stopped.</summary>
    protected static readonly TimeSpan NoHurry = TimeSpan.FromDays(7);

    private readonly List<OperationStep> _steps = [];
    private bool _hasRun;

    public OperationPlan Plan { get => field ?? throw new InvalidOperationException("the operation has no plan yet"); protected set; }

    protected TimeProvider Time => time;

    /// <summary>user@host of who asks.</summary>
    protected string Actor => actor;

    /// <summary>The error for a run of a plan without steps.</summary>
    protected virtual string NothingToDo => "there is nothing to do";

    public async Task<OperationReport> RunAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        if (Plan.Steps.Count == 0)
        {
            throw Plan.Refusal ?? new PgClusterException(Reason.InvalidArgument, NothingToDo) { Target = Plan.Node ?? Plan.Cluster };
        }

        if (Interlocked.Exchange(ref _hasRun, true))
        {
            throw new PgClusterException(Reason.PlanStale, "the plan has already been run; create a new plan");
        }

        var report = await RunStepsAsync(observer, cancellationToken).ConfigureAwait(false);
        await RecordAsync(report).ConfigureAwait(false);
        return report;
    }

    /// <summary>Makes the plan: what the checks found and, unless one of them failed, the steps that are added.</summary>
    protected OperationPlan MakePlan(OperationPlan judged, Action addSteps)
    {
        Plan = judged with { Id = Guid.CreateVersion7(time.GetUtcNow()).ToString("n") };
        if (Plan.Refusal is null)
        {
            addSteps();
        }

        return Plan = Plan with { Steps = [.. _steps.Select(s => s.Plan)] };
    }

    /// <summary>
    /// Adds a step. Its name stands in people's history and scripts, and never changes. A step for a list of nodes or poolers that is
    /// empty is left out; a step for the whole cluster has the list <c>null</c>. An undo without an action is only shown: the action
    /// <paramref name="atEnd"/>, which runs in any case, or the undo of an earlier step does the work.
    /// </summary>
    protected void Step(
        string name, string text, IReadOnlyCollection<string>? nodes, TimeSpan budget, StepAction run,
        (string Text, StepAction? Run) undo = default, StepAction? atEnd = null, bool pointOfNoReturn = false, bool triesAgain = false,
        bool lasting = false)
    {
        if (nodes is not { Count: 0 })
        {
            var shown = new PlanStep(
                _steps.Count + 1, name, text, string.Join(",", nodes ?? []), budget.TotalSeconds, undo.Text ?? "", pointOfNoReturn);
            _steps.Add(
                new OperationStep(shown, run) { UndoAsync = undo.Run, FinallyAsync = atEnd, TriesAgain = triesAgain, IsLasting = lasting });
        }
    }

    /// <summary>Runs the steps. An override holds what they share meanwhile, and completes the report.</summary>
    protected virtual async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var result = await new OperationRunner(time, undoBudget, observer).RunAsync(_steps, cancellationToken).ConfigureAwait(false);
        var paused = result.Steps.FirstOrDefault(s => s is { Name: StepNames.Pause, Phase: StepPhase.Run });
        var resumed = result.Steps.FirstOrDefault(
            s => s is { Name: StepNames.Resume } or { Name: StepNames.Pause, Phase: StepPhase.Undo });
        return new OperationReport
        {
            Plan = Plan,
            Id = Plan.Id,
            Kind = Plan.Kind,
            Cluster = Plan.Cluster,
            Node = Plan.Node,
            Outcome = result.Outcome,
            OldPrimary = Plan.From,
            NewPrimary = Plan.To ?? Plan.From,
            Forced = Plan.Forced,
            Why = why,
            Actor = actor,
            StartedAt = result.StartedAt,
            DurationSeconds = result.Elapsed.TotalSeconds,
            PausedSeconds = resumed?.StartedSeconds + resumed?.ElapsedSeconds - paused?.StartedSeconds,
            Steps = result.Steps,
            Error = result.Error?.Message,
            ErrorReason = result.Error?.Reason,
            Remedy = result.Outcome == OperationOutcome.RolledBack ? result.Error?.Remedy : null,
        };
    }

    /// <summary>Adds the report to the history, as far as that can be reached.</summary>
    protected abstract Task RecordAsync(OperationReport report);
}
