using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Notifications;

/// <summary>Which events a receiver gets, and whether another agent has told it already.</summary>
internal static class NotificationRule
{
    private static readonly TimeSpan SameChange = TimeSpan.FromMinutes(1);

    public static bool IsProblem(ClusterEvent happened) => happened
        is { Kind: ClusterEventKind.LeaderLost or ClusterEventKind.PrimaryRemoved } or { Health: HealthState.Unhealthy } or { Outcome: not (null or OperationOutcome.Succeeded) };

    // Unknown is also what an agent that is cut off thinks of everybody.
    public static bool Wants(NotificationConfig receiver, ClusterEvent happened) =>
        happened.Health != HealthState.Unknown
        && receiver.Events.Contains(happened.Kind.ToString(), StringComparer.OrdinalIgnoreCase)
        && (receiver.Nodes.Count == 0 || happened.Node is null || receiver.Nodes.Contains(happened.Node, StringComparer.OrdinalIgnoreCase))
        && (!receiver.OnlyProblems || IsProblem(happened));

    /// <summary>Whether it is news after <paramref name="told"/>, the last event of its kind and subject that the receiver got.</summary>
    public static bool IsNews(ClusterEvent happened, ClusterEvent? told) => happened.Revision > (told?.Revision ?? 0) && happened.Health switch
    {
        null => true,

        // Each agent concludes a change of health by itself, at a revision of its own.
        HealthState.Healthy => told?.Health == HealthState.Unhealthy,
        _ => told is not { Health: HealthState.Unhealthy } || happened.ObservedAt - told.ObservedAt > SameChange,
    };
}
