using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>What the agent remembers about a server that is not running or not streaming.</summary>
internal sealed class RejoinState(TimeProvider time)
{
    /// <summary>Why the last attempt to start or rejoin the server failed; null if none has failed since the server last ran.</summary>
    public string? LastFailure { get; private set; }

    public string? Remedy { get => LastFailure is null ? null : field; private set; }

    /// <summary>
    /// True if the server has written WAL after its data directory reverted to an older state. Only a base backup can repair it.
    /// </summary>
    public bool HasRewrittenWal { get; private set; }

    /// <summary>The timestamp since which this standby has not been streaming; 0 while it streams.</summary>
    public long StrandedSince { get; private set; }

    /// <summary>The leader's term in which the agent last compared this server's WAL with the leader's.</summary>
    public string? InspectedTerm { get; private set; }

    public void ContinueFrom(NodeMemory memory) => StrandedSince = memory.StrandedSince;

    public void Observe(PostgresStatus status, bool hasJob)
    {
        var isStranded = status is { State: NodeState.NotStreaming, IsReplayingDelayed: false } && !hasJob;
        StrandedSince = !isStranded ? 0 : StrandedSince == 0 ? time.GetTimestamp() : StrandedSince;
        LastFailure = status.State == NodeState.Running ? null : LastFailure;
    }

    public void Fail(string why, string? remedy = null) => (LastFailure, Remedy) = (why, remedy);

    public void ForgetFailure() => LastFailure = null;

    public void NoteRewrittenWal() => HasRewrittenWal = true;

    public void NoteInspected(string term) => (StrandedSince, InspectedTerm) = (0, term);

    /// <summary>The server has rejoined, or the cluster has another identity.</summary>
    public void Reset() => (LastFailure, HasRewrittenWal, StrandedSince) = (null, false, 0);
}
