namespace PgCluster.Engine.Leadership;

/// <summary>An agent's request to the poolers.</summary>
internal enum PauseOrder
{
    /// <summary>No request. If this agent began a pause, the new leader resumes the poolers, or the pause expires.</summary>
    Leave = 0,

    /// <summary>Pause the poolers, or extend their pause.</summary>
    Pause,

    /// <summary>Resume the poolers without repointing them.</summary>
    Resume,

    /// <summary>Resume each one when it points to the new primary, and refuse later requests for the same pause.</summary>
    ResumeOnNewPrimary,
}

/// <summary>An agent keeps the poolers paused exactly while clients would get errors and a primary is expected soon.</summary>
internal static class PauseRule
{
    public static PauseOrder Decide(FailoverPhase phase) => phase switch
    {
        FailoverPhase.PrimaryDown or FailoverPhase.SteppingDown => PauseOrder.Pause,
        FailoverPhase.LeaderUnreachable or FailoverPhase.LeaderKilled or FailoverPhase.Elected => PauseOrder.Pause,

        // No primary is expected. The winner of a later election pauses the poolers again.
        FailoverPhase.StartFailed or FailoverPhase.NotPromoted => PauseOrder.Resume,
        FailoverPhase.Recovered => PauseOrder.Resume,
        FailoverPhase.Promoted or FailoverPhase.Replaced => PauseOrder.ResumeOnNewPrimary,

        // Missing heartbeats alone are no reason to keep clients from a server that works.
        _ => PauseOrder.Leave,
    };
}
