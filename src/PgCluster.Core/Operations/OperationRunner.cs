namespace PgCluster.Core.Operations;

/// <summary>
/// Runs steps in order, by these rules:
/// (1) A step's undo is registered before the step runs, so a step that fails halfway is undone too.
/// (2) The first failure before the point of no return stops the run, and the steps are undone in reverse order. Each undo has its own
/// timeout and ignores the caller's cancellation.
/// (3) Once the point of no return has begun, nothing is undone and cancellation is ignored. Every remaining step is attempted, and
/// failures are reported. A step with <see cref="OperationStep.IsRetried"/> is retried until its timeout while a peer is unreachable.
/// (4) The one exception: if the point of no return fails with <see cref="PgClusterException.IsUndoSafe"/>, everything is undone.
/// </summary>
/// <param name="undoTimeout">The timeout of each undo.</param>
/// <param name="observer">Notified of each step; may be null.</param>
internal sealed class OperationRunner(TimeProvider time, TimeSpan undoTimeout, IOperationObserver? observer = null)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time = time;
    private readonly IOperationObserver? _observer = observer;

    /// <summary>Runs <paramref name="steps"/>. Never throws: errors are returned in the result.</summary>
    /// <param name="steps">The steps in order.</param>
    /// <param name="cancellationToken">Cancels the run. Ignored after the point of no return.</param>
    public async Task<OperationResult> RunAsync(IReadOnlyList<OperationStep> steps, CancellationToken cancellationToken)
    {
        var run = new Run(_time, _observer);
        var begun = new Stack<OperationStep>();
        PgClusterException? error = null;
        var committed = false;

        foreach (var step in steps)
        {
            // The run is committed as soon as the point of no return begins. It does not begin after an error or a cancellation.
            committed |= step.Plan.PointOfNoReturn && !cancellationToken.IsCancellationRequested && error is null;
            if (error is not null && !committed)
            {
                break;
            }

            begun.Push(step);
            var failure = await run.TryAsync(
                step.Plan, StepPhase.Run, committed && step.IsRetried ? WithRetries(step.RunAsync) : step.RunAsync,
                TimeSpan.FromSeconds(step.Plan.BudgetSeconds),
                committed || step.IgnoresCancellation ? CancellationToken.None : cancellationToken).ConfigureAwait(false);

            // Rule 4: the point of no return has failed in a way that still allows the undo.
            if (step.Plan.PointOfNoReturn && failure is { IsUndoSafe: true })
            {
                committed = false;
            }

            error ??= failure;
        }

        var hasLastingEffects = committed || begun.Any(step => step.IsIrreversible);
        var undoFailed = false;
        while (begun.TryPop(out var step))
        {
            if (error is not null && !committed && step.UndoAsync is { } undo)
            {
                undoFailed |= await run.TryAsync(step.Plan, StepPhase.Undo, undo, undoTimeout, CancellationToken.None)
                    .ConfigureAwait(false) is not null;
            }

            if (step.FinallyAsync is { } last)
            {
                undoFailed |= await run.TryAsync(step.Plan, StepPhase.Release, last, undoTimeout, CancellationToken.None)
                    .ConfigureAwait(false) is not null;
            }
        }

        // A failed release at the end of a run without an error appears only in the report of its step.
        var outcome = OperationOutcome.Succeeded;
        if (error is not null)
        {
            outcome = hasLastingEffects || undoFailed ? OperationOutcome.NeedsOperator : OperationOutcome.RolledBack;
        }

        return new OperationResult(outcome, run.Steps, error, run.StartedAt, run.Elapsed);
    }

    /// <summary>Retries while a peer is unreachable. The step cannot be undone, and the peer may recover before the timeout.</summary>
    private StepAction WithRetries(StepAction action) => async cancellationToken =>
    {
        PgClusterException? lastError = null;
        while (true)
        {
            try
            {
                return await action(cancellationToken).ConfigureAwait(false);
            }
            catch (PgClusterException e)
                when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum or Reason.AgentUnreachable or Reason.PoolerUnreachable)
            {
                lastError = e;
            }
            catch (OperationCanceledException) when (lastError is not null)
            {
                // The step's timeout has expired. The unreachable peer is the more useful error.
                throw lastError;
            }

            await Task.Delay(RetryInterval, _time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested)
            {
                throw lastError;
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
            PlanStep step, StepPhase phase, StepAction action, TimeSpan timeout, CancellationToken cancellationToken)
        {
            observer?.StepStarting(step, phase);
            var started = Elapsed;
            using var limit = new TimeLimit(timeout, time, cancellationToken);
            PgClusterException? failure = null;
            var detail = "";
            try
            {
                cancellationToken.ThrowIfCancellationRequested();
                detail = await action(limit.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException e) when (cancellationToken.IsCancellationRequested)
            {
                failure = new PgClusterException(Reason.Cancelled, $"cancelled during step '{step.Name}'", e);
            }
            catch (OperationCanceledException e) when (limit.IsOver)
            {
                failure = new PgClusterException(
                    Reason.StepTimeout, $"step '{step.Name}' did not finish within {timeout.TotalSeconds:0.###} s",
                    e) { Target = step.Node };
            }
            catch (PgClusterException e)
            {
                failure = e;
            }
#pragma warning disable CA1031 // An unexpected exception must not prevent the undo of the other steps.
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

/// <summary>Runs or undoes a step, and returns its detail text for the report.</summary>
internal delegate Task<string> StepAction(CancellationToken cancellationToken);

/// <summary>A step of a plan, with the actions that implement it.</summary>
/// <param name="Plan">The step as the plan shows it.</param>
/// <param name="RunAsync">Runs the step, and returns its detail text for the report.</param>
internal sealed record OperationStep(PlanStep Plan, StepAction RunAsync)
{
    /// <summary>
    /// True if the step is retried after the point of no return, until its timeout, while etcd, an agent or a pooler is unreachable. The
    /// step must be idempotent, and no client may be waiting for it.
    /// </summary>
    public bool IsRetried { get; init; }

    /// <summary>True if the step has effects that cannot be undone. A run that fails after it has begun needs an operator.</summary>
    public bool IsIrreversible { get; init; }

    /// <summary>True for a short step that only completes an irreversible one, so that a cancellation would gain nothing.</summary>
    public bool IgnoresCancellation { get; init; }

    /// <summary>Undoes the step if it or a later step fails before the point of no return; null if there is nothing to undo.</summary>
    public StepAction? UndoAsync { get; init; }

    /// <summary>Always runs at the end, after later steps have been undone; null if there is nothing to release.</summary>
    public StepAction? FinallyAsync { get; init; }
}

/// <summary>The result of a run.</summary>
/// <param name="Outcome">How it ended.</param>
/// <param name="Steps">Every step and undo, in the order in which they finished.</param>
/// <param name="Error">The first error; null when there was none.</param>
/// <param name="StartedAt">When it began.</param>
/// <param name="Elapsed">How long it took.</param>
internal sealed record OperationResult(
    OperationOutcome Outcome, IReadOnlyList<StepReport> Steps, PgClusterException? Error, DateTimeOffset StartedAt, TimeSpan Elapsed);
