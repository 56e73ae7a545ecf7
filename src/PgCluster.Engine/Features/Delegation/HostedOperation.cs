using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Delegation;

/// <summary>An operation that is running in this agent, with the events that its clients have yet to fetch.</summary>
#pragma warning disable CA1001 // A token source without a timer needs no disposal.
internal sealed class HostedOperation : IOperationObserver
#pragma warning restore CA1001
{
    private readonly Lock _sync = new();
    private readonly List<StepEvent> _events = [];
    private readonly CancellationTokenSource _cancelled = new();
    private readonly ClusterOperation _operation;
    private OperationReport? _report;

    /// <summary>Starts a planned operation.</summary>
    public HostedOperation(ClusterOperation operation)
    {
        _operation = operation;
        Finished = Task.Run(async () => _report = await operation.RunAsync(this, _cancelled.Token));
    }

    public string Id => _operation.Plan.Id;

    public Task Finished { get; }

    public Task CancelAsync() => _cancelled.CancelAsync();

    public OperationStatus Describe(int knownEvents)
    {
        // Read the report first, so that a caller who gets it also gets the last event.
        var report = Volatile.Read(ref _report);
        lock (_sync)
        {
            return new(_operation.Plan with { Checks = [], Candidates = [], Blockers = [] }, [.. _events.Skip(knownEvents)])
            {
                Report = report,
                Remedy = report?.Remedy,
                Suspension = report is null ? null : (_operation as IOperation<NodeSuspension?>)?.Details,
            };
        }
    }

    public void StepStarting(PlanStep step, StepPhase phase) => Add(new(step, phase, null));

    public void StepFinished(StepReport step) => Add(new(null, step.Phase, step));

    private void Add(StepEvent happened)
    {
        lock (_sync)
        {
            _events.Add(happened);
        }
    }
}
