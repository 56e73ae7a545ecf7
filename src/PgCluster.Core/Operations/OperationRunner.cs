namespace PgCluster.Core.Operations;

/// <summary>
/// Runs steps in order. The rule, in full:
/// a step's undo is registered before the step runs, so that a step which failed half-way is undone too;
/// the first failure before the point of no return stops the run and undoes in reverse order, under a budget of its own that
/// begins when the undoing begins and that the caller's cancellation does not touch;
/// once a step that is the point of no return has begun, nothing is undone and cancellation is not heard: every remaining step is
/// tried, those that nobody waits for again and again within their budget while somebody does not answer, and what failed is reported.
/// The one exception is an error of that step with <see cref="PgClusterException.IsUndoSafe"/>: then everything is undone.
/// </summary>
/// <param name="undoBudget">How long each undo may take.</param>
/// <param name="observer">Is told of each step; null for nobody.</param>
internal sealed class OperationRunner(TimeProvider time, TimeSpan undoBudget, IOperationObserver? observer = null)
{
    private static readonly TimeSpan BetweenTries = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time = time;
    private readonly IOperationObserver? _observer = observer;

    /// <summary>Runs <paramref name="steps"/>. Never throws: what went wrong is in the result.</summary>
    /// <param name="steps">The steps in order.</param>
    /// <param name="cancellationToken">Asks for the run to stop; heard only before the point of no return.</param>
    public async Task<OperationResult> RunAsync(IReadOnlyList<OperationStep> steps, CancellationToken cancellationToken)
    {
        var run = new Run(_time, _observer);
        var begun = new Stack<OperationStep>();
        PgClusterException? error = null;
        var committed = false;

        foreach (var step in steps)
        {
            committed |= step.Plan.PointOfNoReturn && !cancellationToken.IsCancellationRequested && error is null;
            if (error is not null && !committed)
            {
                break;
            }

            begun.Push(step);
            var failure = await run.TryAsync(
                step.Plan, StepPhase.Run, committed && step.TriesAgain ? Persistently(step.RunAsync) : step.RunAsync,
                TimeSpan.FromSeconds(step.Plan.BudgetSeconds),
                committed ? CancellationToken.None : cancellationToken).ConfigureAwait(false);

            if (step.Plan.PointOfNoReturn && failure is { IsUndoSafe: true })
            {
                committed = false;
            }

            error ??= failure;
        }

        var lasts = committed || begun.Any(step => step.IsLasting);
        var undoFailed = false;
        while (begun.TryPop(out var step))
        {
            if (error is not null && !committed && step.UndoAsync is { } undo)
            {
                undoFailed |= await run.TryAsync(step.Plan, StepPhase.Undo, undo, undoBudget, CancellationToken.None)
                    .ConfigureAwait(false) is not null;
            }

            if (step.FinallyAsync is { } last)
            {
                undoFailed |= await run.TryAsync(step.Plan, StepPhase.Release, last, undoBudget, CancellationToken.None)
                    .ConfigureAwait(false) is not null;
            }
        }

        var outcome = (error, lasts, undoFailed) switch
        {
            (null, _, _) => OperationOutcome.Succeeded,
            (_, false, false) => OperationOutcome.RolledBack,
            _ => OperationOutcome.NeedsOperator,
        };
        return new OperationResult(outcome, run.Steps, error, run.StartedAt, run.Elapsed);
    }

    /// <summary>The only way is forward: whoever does not answer now may do so before the budget is over.</summary>
    private StepAction Persistently(StepAction action) => async cancellationToken =>
    {
        PgClusterException? silence = null;
        while (true)
        {
            try
            {
                return await action(cancellationToken).ConfigureAwait(false);
            }
            catch (PgClusterException e)
                when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum or Reason.AgentUnreachable or Reason.PoolerUnreachable)
            {
                silence = e;
            }
            catch (OperationCanceledException) when (silence is not null)
            {
                throw silence;
            }

            await Task.Delay(BetweenTries, _time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested)
            {
                throw silence;
            }
        }
    };

    private sealed class Run(TimeProvider time, IOperationObserver? observer)
    {
        private readonly long _began = time.GetTimestamp();

        public DateTimeOffset StartedAt { get; } = time.GetUtcNow();

        public TimeSpan Elapsed => time.GetElapsedTime(_began);

        public List<StepReport> Steps { get; } = [];

        public async Task<PgClusterException?> TryAsync(
            PlanStep step, StepPhase phase, StepAction action, TimeSpan budget, CancellationToken cancellationToken)
        {
            observer?.StepStarting(step, phase);
            var started = Elapsed;
            using var budgetSource = new TimeLimit(budget, time, cancellationToken);
            PgClusterException? failure = null;
            var detail = "";
            try
            {
                cancellationToken.ThrowIfCancellationRequested();
                detail = await action(budgetSource.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException e) when (cancellationToken.IsCancellationRequested)
            {
                failure = new PgClusterException(Reason.Cancelled, $"cancelled during step '{step.Name}'", e);
            }
            catch (OperationCanceledException e) when (budgetSource.IsOver)
            {
                failure = new PgClusterException(
                    Reason.StepTimeout, $"step '{step.Name}' did not finish within {budget.TotalSeconds:0.###} s",
                    e) { Target = step.Node };
            }
            catch (PgClusterException e)
            {
                failure = e;
            }
#pragma warning disable CA1031 // Whatever a step throws must not keep the undo of the others from running.
            catch (Exception e)
#pragma warning restore CA1031
            {
                failure = new PgClusterException(Reason.Internal, $"step '{step.Name}' failed: {e.Message}", e) { Target = step.Node };
            }

            var report = new StepReport(
                step.Name, phase, step.Node, started.TotalSeconds, (Elapsed - started).TotalSeconds, failure is null,
                failure?.Message ?? detail);
            Steps.Add(report);
            observer?.StepFinished(report);
            return failure;
        }
    }
}

/// <summary>Does a step or undoes it, and returns what the report says of that.</summary>
internal delegate Task<string> StepAction(CancellationToken cancellationToken);

/// <summary>A step of a plan together with what carries it out.</summary>
/// <param name="Plan">The step as the plan shows it.</param>
/// <param name="RunAsync">Does it; returns what the report says of it.</param>
internal sealed record OperationStep(PlanStep Plan, StepAction RunAsync)
{
    /// <summary>
    /// True when it is tried again after the point of no return, until its budget is over, while the store, an agent or a pooler does not
    /// answer: it does the same each time, and no client waits for it.
    /// </summary>
    public bool TriesAgain { get; init; }

    /// <summary>True when it has effects that no undo removes: a run that fails after this step has begun needs an operator.</summary>
    public bool IsLasting { get; init; }

    /// <summary>Undoes it, when a later step or the step itself fails before the point of no return; null when nothing has to be.</summary>
    public StepAction? UndoAsync { get; init; }

    /// <summary>Runs at the end in any case, after every undo of later steps; null when nothing has to be.</summary>
    public StepAction? FinallyAsync { get; init; }
}

/// <summary>What a run of steps came to.</summary>
/// <param name="Outcome">How it ended.</param>
/// <param name="Steps">Every step and undo in the order they ended.</param>
/// <param name="Error">The first error; null when there was none.</param>
/// <param name="StartedAt">When it began.</param>
/// <param name="Elapsed">How long it took.</param>
internal sealed record OperationResult(
    OperationOutcome Outcome, IReadOnlyList<StepReport> Steps, PgClusterException? Error, DateTimeOffset StartedAt, TimeSpan Elapsed);
