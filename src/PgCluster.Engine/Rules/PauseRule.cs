namespace PgCluster.Engine.Rules;

/// <summary>What an agent asks of the poolers.</summary>
internal enum PauseOrder
{
    /// <summary>Nothing. A pause that this agent began is ended by the node that took over, or expires.</summary>
    Leave = 0,

    /// <summary>Pause them, or extend their pause.</summary>
    Pause,

    /// <summary>Resume them as they are.</summary>
    Resume,

    /// <summary>Resume each one when it points to this node, and refuse later requests for the same pause.</summary>
    ResumeOnThisNode,
}

/// <summary>Whether an agent holds the poolers paused: exactly while clients would fail and a primary is expected soon.</summary>
internal static class PauseRule
{
    public static PauseOrder Decide(FailoverPhase phase) => phase switch
    {
        FailoverPhase.PrimaryDown or FailoverPhase.SteppingDown => PauseOrder.Pause,
        FailoverPhase.LeaderUnreachable or FailoverPhase.LeaderKilled or FailoverPhase.Elected => PauseOrder.Pause,

        // No primary is on its way. The winner of a later election pauses them again.
        FailoverPhase.StartFailed or FailoverPhase.NotPromoted => PauseOrder.Resume,
        FailoverPhase.Recovered => PauseOrder.Resume,
        FailoverPhase.Promoted => PauseOrder.ResumeOnThisNode,

        // A silent agent alone is no reason to keep clients from a server that works.
        _ => PauseOrder.Leave,
    };
}
