using PgCluster.Engine.Node;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// This agent's promises not to replace a leader that cannot write to etcd. Promises and votes exclude each other. The agent's gate is
/// unsuitable for that, because a round holds it while it waits for an unreachable etcd.
/// </summary>
internal sealed class FailsafePromises(ClusterConfig file, LeadershipNotes notes, TimeProvider time)
{
    // Stands for the term of a promise that the previous agent process may have given.
    private const string Inherited = "";

    private readonly Lock _sync = new();

    // The promises by term. There can be two, because both agent processes of the leader ask during its handoff.
    private readonly Dictionary<string, (long At, TimeSpan Length)> _promises = [];
    // When this process took over; null once the first Observe has accounted for an inherited promise.
    private long? _startedAt = time.GetTimestamp();
    private TimeSpan _leaderTtl = file.Leader.Ttl;

    /// <summary>The only leader that may get a promise. Both parts are null if there is none.</summary>
    private (string? Node, string? Term) Seen
    {
        get => (notes.Current.SeenLeader, notes.Current.SeenTerm);
        set => notes.Update(note => note with { SeenLeader = value.Node, SeenTerm = value.Term });
    }

    /// <summary>See <see cref="NodeReport.LeaderPosition"/>.</summary>
    public WalPosition? LeaderPosition { get; private set; }

    /// <summary>True while a promise is in effect. It is reliable only after the first <see cref="Observe"/>.</summary>
    public bool IsPromised
    {
        get
        {
            lock (_sync)
            {
                return _promises.Values.Any(promise => time.GetElapsedTime(promise.At) < promise.Length);
            }
        }
    }

    /// <summary>
    /// Like <see cref="IsPromised"/>, but also true while the first <see cref="Observe"/> could still assume an inherited promise.
    /// </summary>
    public bool MayBePromised
    {
        get
        {
            lock (_sync)
            {
                // The cluster's policy, which is still unread, can turn on leader.failsafe.
                var mayInherit = _startedAt is { } at && time.GetElapsedTime(at) < file.Leader.Ttl;
                return mayInherit || IsPromised;
            }
        }
    }

    public NodeMemory AddTo(NodeMemory memory) =>
        memory with { SeenLeader = Seen.Node, SeenTerm = Seen.Term, LeaderPosition = LeaderPosition };

    /// <summary>Called when the previous agent process can no longer promise.</summary>
    public void ContinueFrom(NodeMemory? memory)
    {
        lock (_sync)
        {
            _startedAt = time.GetTimestamp();
            LeaderPosition = memory?.LeaderPosition;
            if (memory is not null)
            {
                Seen = (memory.SeenLeader, memory.SeenTerm);
            }
        }
    }

    /// <summary>Processes a read of etcd.</summary>
    /// <param name="leader">The leader, if it is alive. A missing key is expected when the leader cannot renew its lease.</param>
    public void Observe(ClusterState state, LeaderRecord? leader = null)
    {
        lock (_sync)
        {
            var last = state.LastLeader;
            if (leader is not null)
            {
                Seen = (leader.Node, leader.Term);
            }

            if (LeaderHeartbeat.FromJson(state.Heartbeat?.Value) is { } beat)
            {
                _leaderTtl = TimeSpan.FromSeconds(beat.TtlSeconds);
            }

            // The previous agent process may have promised just before it exited, so assume that it did. A leader whose watchdog is
            // disarmed asks for no promises.
            if (_startedAt is { } at && last is not { MayStillRun: true }
                && (file.Leader.Failsafe || ClusterPolicy.Apply(state.Policy, file).Leader.Failsafe))
            {
                _promises[Inherited] = (at, _leaderTtl > file.Leader.Ttl ? _leaderTtl : file.Leader.Ttl);
            }

            _startedAt = null;
            // The position that the leader has sent matters only while it is ahead of the one in etcd.
            var recorded = last is null ? null : new WalPosition(last.Timeline, last.Lsn ?? Lsn.Zero);
            if (recorded is null || LeaderPosition is null || !LeaderPosition.IsAheadOf(recorded))
            {
                LeaderPosition = null;
            }

            // Once the term has ended, its server accepts no writes and needs no promise. The term must be the one that this agent has
            // seen, because a restored etcd can show the end of an earlier term.
            if (state.Leader is null && last is { Left: not null } && last.Term == Seen.Term)
            {
                _promises.Remove(last.Term);
                _promises.Remove(Inherited);
                Seen = default;
            }
        }
    }

    /// <summary>Returns false while a promise is in effect. Otherwise the last leader gets no further promise.</summary>
    public bool TryBeginVote()
    {
        lock (_sync)
        {
            var mayVote = !IsPromised;
            if (mayVote)
            {
                Seen = default;
            }

            return mayVote;
        }
    }

    /// <summary>Returns false if this agent has voted, or has seen another leader, since it last saw this one.</summary>
    public bool TryPromise(PromiseRequest request)
    {
        lock (_sync)
        {
            // The name alone is enough. A reload of the leader's agent begins a new term, which this agent may not have read before etcd
            // failed.
            if (Seen.Node != request.Leader && Seen.Term != request.Term)
            {
                return false;
            }

            if (!IsPromised)
            {
                _promises.Clear();
            }

            _promises[request.Term] = (time.GetTimestamp(), request.Length ?? _leaderTtl);
            return true;
        }
    }

    /// <summary>Called when the cluster takes another system identifier, whose positions are not comparable.</summary>
    public void ForgetLeaderPosition() => LeaderPosition = null;

    public void NoteLeaderPosition(WalPosition? position)
    {
        lock (_sync)
        {
            LeaderPosition = new[] { LeaderPosition, position }.OfType<WalPosition>().Max(WalPosition.Order);
        }
    }
}
