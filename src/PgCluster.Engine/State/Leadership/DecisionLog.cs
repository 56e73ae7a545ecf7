using System.Text.Json;

namespace PgCluster.Engine.State;

/// <summary>The compare-and-put on the operation's decision: whoever comes first decides, everybody else learns what was decided.</summary>
internal static class DecisionLog
{
    /// <summary>
    /// Decides operation <paramref name="id"/> unless that was done, and returns the decision that stands. Reads before it writes, so an
    /// answer that was lost on the way is found again by asking once more.
    /// </summary>
    /// <param name="id">The operation.</param>
    /// <param name="state">The decision wanted.</param>
    /// <param name="timeline">Timeline to record; 0 to keep the one there.</param>
    /// <param name="conditions">What must hold besides, for example that the lock is still the caller's.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PlanStale"/> when another operation has begun since; <see cref="Reason.LockLost"/> when a condition did not hold.
    /// </exception>
    public static async Task<OperationDecision> DecideAsync(
        IClusterStore store, string id, DecisionState state, int timeline, IReadOnlyList<StoreCondition> conditions,
        CancellationToken cancellationToken)
    {
        while (true)
        {
            var entry = await store.GetAsync(StoreKeys.Operation, cancellationToken);
            if (EngineJson.ReadOrRefuse(entry, EngineJson.Default.OperationDecision) is not { } current || current.Id != id)
            {
                throw new PgClusterException(Reason.PlanStale, $"operation {id} is no longer the cluster's current one");
            }

            if (current.State != DecisionState.Running)
            {
                return current;
            }

            var decided = current with { State = state, Timeline = timeline };
            var commit = await store.CommitAsync(
                [new StoreCondition.ModRevisionIs(StoreKeys.Operation, entry!.ModRevision), .. conditions],
                [new StoreOperation.Put(StoreKeys.Operation, decided.ToJson())],
                cancellationToken);
            if (commit.Succeeded)
            {
                return decided;
            }

            var now = await store.GetAsync(StoreKeys.Operation, cancellationToken);
            if (now?.ModRevision == entry.ModRevision)
            {
                throw new PgClusterException(
                    Reason.LockLost, $"operation {id} may not be decided by this caller any more: the lock is not its own");
            }
        }
    }
}

/// <summary>How far the cluster's current operation has been decided.</summary>
internal enum DecisionState
{
    /// <summary>Under way; the old primary may still come back.</summary>
    Running = 0,

    /// <summary>Decided for the target: the old primary must never start as a primary again.</summary>
    Promoted,

    /// <summary>Decided for the old primary: the target must not be promoted.</summary>
    Abandoned,
}

/// <summary>
/// The one record two agents decide by. It goes from Running to exactly one of the others by compare-and-put, so that the target's
/// promotion and the old primary's return exclude each other even when the client that ran the operation is dead. It stays after the
/// operation, and then says since which timeline who is the primary.
/// </summary>
/// <param name="Id">The operation.</param>
/// <param name="State">The decision.</param>
/// <param name="From">The primary before; null when there was none.</param>
/// <param name="Target">The node that takes over.</param>
/// <param name="Timeline">The target's timeline since its promotion; 0 before.</param>
internal sealed record OperationDecision(string Id, DecisionState State, string? From, string Target, int Timeline = 0)
{
    /// <summary>
    /// True when an operator forces a failover from a leader whose server does not answer: its agent is to kill that server.
    /// </summary>
    public bool? Fences { get; init; }

    /// <summary>As JSON, as it stands in the store.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.OperationDecision);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static OperationDecision? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.OperationDecision);
}
