namespace PgCluster.Core.Operations;

/// <summary>
/// Base class of every change: plan, run, report. A subclass validates the observed state with pure checks and declares each step once,
/// with <see cref="Step"/>. <see cref="OperationRunner"/> defines how steps are run and undone.
/// </summary>
internal abstract class Operation(TimeProvider time, TimeSpan undoTimeout, string why, string actor) : IOperation
{
    /// <summary>The timeout of a step that copies data. It is effectively unlimited; the operator can cancel the step.</summary>
    protected static readonly TimeSpan UnlimitedTimeout = TimeSpan.FromDays(7);

    private readonly List<OperationStep> _steps = [];
    private bool _hasRun;

    public OperationPlan Plan { get => field ?? throw new InvalidOperationException("the operation has no plan yet"); protected set; }

    protected TimeProvider Time => time;

    /// <summary>The caller, as user@host.</summary>
    protected string Actor => actor;

    /// <summary>The error message for running a plan that has no steps.</summary>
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

    /// <summary>Creates the plan from the check results. Steps are added only if no check has failed.</summary>
    protected OperationPlan CreatePlan(OperationPlan assessed, Action addSteps)
    {
        Plan = assessed with { Id = Guid.CreateVersion7(time.GetUtcNow()).ToString("n") };
        if (Plan.Refusal is null)
        {
            addSteps();
        }

        return Plan = Plan with { Steps = [.. _steps.Select(s => s.Plan)] };
    }

    /// <summary>
    /// Adds a step. Its name appears in users' history and scripts, so it must never change. The step is skipped if
    /// <paramref name="nodes"/> is empty; pass <c>null</c> for a step that applies to the whole cluster. An undo without an action is only
    /// displayed: its work is done by <paramref name="atEnd"/>, which always runs, or by the undo of an earlier step.
    /// <paramref name="isRetried"/> sets <see cref="OperationStep.IsRetried"/>, and <paramref name="lasting"/> sets
    /// <see cref="OperationStep.IsIrreversible"/>.
    /// </summary>
    protected void Step(
        string name, string text, IReadOnlyCollection<string>? nodes, TimeSpan timeout, StepAction run,
        (string Text, StepAction? Run) undo = default, StepAction? atEnd = null, bool pointOfNoReturn = false, bool isRetried = false,
        bool lasting = false, bool ignoresCancellation = false)
    {
        if (nodes is not { Count: 0 })
        {
            var shown = new PlanStep(
                _steps.Count + 1, name, text, string.Join(",", nodes ?? []), timeout.TotalSeconds, undo.Text ?? "", pointOfNoReturn);
            _steps.Add(
                new OperationStep(shown, run)
                {
                    UndoAsync = undo.Run,
                    FinallyAsync = atEnd,
                    IsRetried = isRetried,
                    IsIrreversible = lasting,
                    IgnoresCancellation = ignoresCancellation,
                });
        }
    }

    /// <summary>Runs the steps. An override can hold resources that the steps share, and can add to the report.</summary>
    protected virtual async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var result = await new OperationRunner(time, undoTimeout, observer).RunAsync(_steps, cancellationToken).ConfigureAwait(false);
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
            // From the start of the pause to the end of the resume, or of the pause's undo. Null if either step is missing.
            PausedSeconds = resumed?.StartedSeconds + resumed?.ElapsedSeconds - paused?.StartedSeconds,
            Steps = result.Steps,
            Error = result.Error?.Message,
            ErrorReason = result.Error?.Reason,
            Remedy = result.Outcome == OperationOutcome.RolledBack ? result.Error?.Remedy : null,
        };
    }

    /// <summary>Adds the report to the history if the history is reachable.</summary>
    protected abstract Task RecordAsync(OperationReport report);
}
