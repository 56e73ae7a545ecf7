namespace PgCluster.Engine.Features.Delegation;

/// <summary>An operation that a client has planned and asks an agent to run. Exactly one request is set.</summary>
/// <param name="Plan">The plan that the operator has seen.</param>
/// <param name="Options">The client's timeouts.</param>
internal sealed record OperationOrder(OperationPlan Plan, FailoverConfig Options) : IJsonRecord
{
    public FailoverRequest? Failover { get; init; }

    public RestartRequest? Restart { get; init; }

    public NodeSuspensionRequest? Suspension { get; init; }

    public SettingsRequest? Settings { get; init; }

    /// <summary>Parses the output of ToJson; null for any other text.</summary>
    public static OperationOrder? FromJson(string json) =>
        EngineJson.Read(json, EngineJson.Default.OperationOrder) is { Plan: not null, Options: not null } order ? order : null;
}

/// <summary>The progress of an operation that an agent runs.</summary>
/// <param name="Events">The events after those that the caller has.</param>
internal sealed record OperationStatus(OperationPlan Plan, IReadOnlyList<StepEvent> Events) : IJsonRecord
{
    /// <summary>The report; null while the operation is running.</summary>
    public OperationReport? Report { get; init; }

    /// <summary>The report's remedy, which is not part of its JSON.</summary>
    public string? Remedy { get; init; }

    /// <summary>The result of taking a node out of service; null for other operations.</summary>
    public NodeSuspension? Suspension { get; init; }
}

/// <summary>One call of an <see cref="IOperationObserver"/>: a step has either started or finished.</summary>
internal sealed record StepEvent(PlanStep? Started, StepPhase Phase, StepReport? Finished);
