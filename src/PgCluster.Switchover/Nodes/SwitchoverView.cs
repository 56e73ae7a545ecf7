using System.Collections.Immutable;

namespace PgCluster.Engine.Switchover;

/// <summary>All that a participant knows of the switchover: what the log says, folded message by message.</summary>
public sealed record SwitchoverView
{
    /// <summary>What is known before the first message.</summary>
    public static SwitchoverView Initial { get; } = new();

    /// <summary>Where the switchover stands.</summary>
    public SwitchoverState State { get; init; }

    /// <summary>The message that the next one has to answer.</summary>
    public Guid Current { get; init; }

    /// <summary>The reset that everything since belongs to; the nil id before the first.</summary>
    public Guid Reset { get; init; }

    /// <summary>The message whose silence timer runs: the last one that counted as a sign of life.</summary>
    public Guid Heard { get; init; }

    /// <summary>Who leads; null before a participant that can has answered.</summary>
    public Guid? Leader { get; init; }

    /// <summary>Who answered the last reset.</summary>
    public ImmutableSortedDictionary<Guid, SwitchoverNodeData> Nodes { get; init; } =
        ImmutableSortedDictionary<Guid, SwitchoverNodeData>.Empty;

    /// <summary>Whose application is paused in this run.</summary>
    public ImmutableHashSet<Guid> Paused { get; init; } = [];

    /// <summary>What the leader said last; empty when nothing.</summary>
    public string LastStatus { get; init; } = "";

    /// <summary>Why the last run ended without success; empty when none did since the last reset.</summary>
    public string LastError { get; init; } = "";

    /// <summary>True while a leader has to show that it lives.</summary>
    public bool IsRunning => State is SwitchoverState.Syncing or SwitchoverState.Pausing or SwitchoverState.Executing;
}

/// <summary>What the log says, for somebody who takes no part.</summary>
internal static class SwitchoverReplay
{
    /// <summary>
    /// Folds the log from its newest reset on. A participant's own timers are not in it: what they end stands in the log when somebody said
    /// so.
    /// </summary>
    public static async Task<SwitchoverView> ReadAsync(ISwitchoverLog log, CancellationToken cancellationToken)
    {
        var position = await log.GetLastResetAsync(cancellationToken).ConfigureAwait(false) - 1;
        var view = SwitchoverView.Initial;
        while (position >= 0)
        {
            var messages = await log.ReadAsync(position, cancellationToken).ConfigureAwait(false);
            if (messages.Count == 0)
            {
                break;
            }

            view = messages.Aggregate(view, (current, message) => SwitchoverStateMachine.Apply(current, message, Guid.Empty).View);
            position = messages[^1].Position;
        }

        return view;
    }
}
