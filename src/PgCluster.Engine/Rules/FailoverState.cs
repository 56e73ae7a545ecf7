using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>Where an agent is in an automatic failover.</summary>
internal enum FailoverPhase
{
    /// <summary>This agent has no part in a failover, or another node has taken over.</summary>
    None = 0,

    /// <summary>This node leads or led last, and its server has ended unexpectedly.</summary>
    PrimaryDown,

    /// <summary>This node stops its primary: it has lost the lease, is unfit to lead, or shuts down.</summary>
    SteppingDown,

    /// <summary>The primary could not be started in place.</summary>
    StartFailed,

    /// <summary>The leader has been silent for most of its lease. Its PostgreSQL may still serve clients.</summary>
    LeaderSilent,

    /// <summary>The leader is silent, and its PostgreSQL does not answer either.</summary>
    LeaderUnreachable,

    /// <summary>The leader has been silent for so long that its guard has killed its server.</summary>
    LeaderKilled,

    /// <summary>This node has won the election, and is taking the lease and being promoted.</summary>
    Elected,

    /// <summary>This node won the election, but did not get the lease or could not be promoted.</summary>
    NotPromoted,

    /// <summary>This node has been promoted and published.</summary>
    Promoted,

    /// <summary>The same primary serves again.</summary>
    Recovered,
}

/// <summary>An agent's part in an automatic failover. It changes only by the moves below, and <see cref="PauseRule"/> reads it.</summary>
/// <param name="Term">The term of the lost leader. Every agent derives the id of the pause from it.</param>
internal sealed record FailoverState(FailoverPhase Phase = FailoverPhase.None, string Term = "")
{
    /// <summary>The silent leader.</summary>
    private string? Suspect { get; init; }

    /// <summary>The postmaster that has ended, of which a round may still have a probe; 0 when unknown.</summary>
    private int EndedPostmaster { get; init; }

    private bool IsOwnOutage => Phase is FailoverPhase.PrimaryDown or FailoverPhase.SteppingDown;

    private bool IsSuspicion => Phase is FailoverPhase.LeaderSilent or FailoverPhase.LeaderUnreachable or FailoverPhase.LeaderKilled;

    /// <summary>The postmaster of this leader has exited. During a promotion, the pause of the election stays.</summary>
    public FailoverState PostmasterExited(string term, int postmaster) =>
        Phase == FailoverPhase.Elected ? this : new(FailoverPhase.PrimaryDown, term) { EndedPostmaster = postmaster };

    /// <summary>A probe has found this leader's server down. Usually the exit of the postmaster was noticed first.</summary>
    public FailoverState PrimaryFoundDown(string term) => IsOwnOutage ? this : PostmasterExited(term, 0);

    public FailoverState StepDown(string term) => Phase == FailoverPhase.Elected ? this : new(FailoverPhase.SteppingDown, term);

    /// <summary>The agent's start of the primary has ended.</summary>
    public FailoverState StartEnded(bool succeeded) =>
        IsOwnOutage ? new(succeeded ? FailoverPhase.Recovered : FailoverPhase.StartFailed, Term) : this;

    /// <summary>A round has found this node serving as the leader, whichever program started the server.</summary>
    public FailoverState PrimaryServes(int postmaster) =>
        IsOwnOutage && postmaster != EndedPostmaster ? new(FailoverPhase.Recovered, Term) : this;

    /// <summary>A round has found that another node leads.</summary>
    /// <param name="suspected">Time until its silence makes it suspect; null when its silence proves nothing.</param>
    /// <param name="killed">Time until its guard has killed its server.</param>
    /// <param name="mayBeReplaced">False while no node would take over from it.</param>
    public FailoverState OtherLeads(LeaderRecord leader, TimeSpan? suspected, TimeSpan? killed, bool mayBeReplaced)
    {
        var isSilent = suspected == TimeSpan.Zero;
        var isStillSilent = isSilent && leader.Term == Term;
        if (Phase == FailoverPhase.Elected || (Phase == FailoverPhase.NotPromoted && isStillSilent))
        {
            return this;
        }

        if (IsSuspicion && !isStillSilent)
        {
            // A successor resumes the poolers when they point to it. A leader that is back does not know of the pause.
            return leader.Node == Suspect ? new(FailoverPhase.Recovered, Term) : new();
        }

        return !isSilent || !mayBeReplaced || leader.YieldsTo is not null ? (IsSuspicion ? this : new())
            : killed == TimeSpan.Zero ? new(FailoverPhase.LeaderKilled, leader.Term) { Suspect = leader.Node }
            : IsSuspicion ? this
            : new(FailoverPhase.LeaderSilent, leader.Term) { Suspect = leader.Node };
    }

    /// <summary>The PostgreSQL of the silent leader of that term has not answered.</summary>
    public FailoverState LeaderDidNotAnswer(string term) =>
        Phase == FailoverPhase.LeaderSilent && Term == term ? this with { Phase = FailoverPhase.LeaderUnreachable } : this;

    public FailoverState WinElection(string lostTerm) => Phase == FailoverPhase.Elected ? this : new(FailoverPhase.Elected, lostTerm);

    public FailoverState PromotionFailed() => Phase == FailoverPhase.Elected ? new(FailoverPhase.NotPromoted, Term) : this;

    /// <summary>This node was promoted in place of the leader of that term, possibly after a restart of the agent.</summary>
    public FailoverState PromotionDone(string lostTerm) => this with { Phase = FailoverPhase.Promoted, Term = lostTerm };
}
