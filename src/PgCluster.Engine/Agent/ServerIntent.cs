namespace PgCluster.Engine.Agent;

/// <summary>
/// What the agent means its server to do, which no probe can tell: a stopped server looks the same whoever stopped it. It changes only by
/// the moves below. The reasons can hold together: a leader may lose its lease while an operation has its server stopped.
/// </summary>
internal sealed record ServerIntent
{
    /// <summary>True until the first complete round: a server that is down is then started, whoever stopped it.</summary>
    public bool Starting { get; private init; } = true;

    /// <summary>True when the server is down by the agent's doing and not by a person's: it may come back.</summary>
    public bool StoppedByAgent { get; private init; }

    /// <summary>The operation that has the server stopped. Until that is settled, the agent only reports.</summary>
    public string? StoppedFor { get; private init; }

    /// <summary>Process id of the last postmaster that was stopped on command; 0 for none.</summary>
    public int EndsOnCommand { get; private init; }

    /// <summary>False when the end of this postmaster comes as a surprise, so that clients have to be paused.</summary>
    public bool ExpectsEndOf(int postmaster) => StoppedFor is not null || StoppedByAgent || EndsOnCommand == postmaster;

    public ServerIntent Inherit(NodeMemory memory) => this with { Starting = memory.Starting, StoppedByAgent = memory.StoppedByAgent };

    /// <summary>A round is complete. It ends <see cref="Starting"/> only if it began under it.</summary>
    public ServerIntent CompleteRound(ServerIntent began) => began.Starting ? this with { Starting = false } : this;

    /// <summary>The agent stops the server, or takes charge of one that is down.</summary>
    public ServerIntent Stop() => this with { StoppedByAgent = true };

    /// <summary>A job begins to bring the server up. If it fails after the first round, a later round may still try again.</summary>
    public ServerIntent TakeCharge() => Starting ? Stop() : this;

    public ServerIntent Restart(int postmaster) => this with { StoppedByAgent = true, EndsOnCommand = postmaster };

    public ServerIntent Started() => this with { StoppedByAgent = false };

    /// <summary>An operation stops the server; without <paramref name="postmaster"/>, it is found to have done so.</summary>
    public ServerIntent StopFor(string operation, int? postmaster) =>
        this with { StoppedFor = operation, EndsOnCommand = postmaster ?? EndsOnCommand };

    /// <summary>The server runs again, as the primary it was or as a standby.</summary>
    public ServerIntent Settle() => this with { StoppedFor = null };

    /// <summary>
    /// The operation cannot be settled any more: the agent decides as at its start. Does nothing once another operation has the server
    /// stopped.
    /// </summary>
    public ServerIntent GiveUp(string operation) => StoppedFor == operation ? this with { StoppedFor = null, Starting = true } : this;
}
