namespace PgCluster.Engine.Agent;

/// <summary>
/// How long an agent waits before it tries again to bring its node back: twice as long after each failure in a row. What fails for a reason
/// that stays would else cost a whole copy of the primary every few seconds. Another leader is another chance.
/// </summary>
internal sealed class RejoinPause(TimeProvider time)
{
    /// <summary>Longest wait after a rewind or a copy.</summary>
    internal static readonly TimeSpan Longest = TimeSpan.FromMinutes(5);

    /// <summary>Longest wait where the server was only started: that costs little.</summary>
    internal static readonly TimeSpan LongestForStart = TimeSpan.FromSeconds(10);

    private string? _term;
    private int _failures;
    private long _since;
    private TimeSpan _length;

    /// <summary>True while it is too early for another try behind the leader of that term.</summary>
    public bool IsOn(string term) => _failures > 0 && _term == term && time.GetElapsedTime(_since) < _length;

    /// <summary>Counts a failure; returns how long to wait from now on.</summary>
    /// <param name="term">The leader's term.</param>
    /// <param name="copies">True where it took a rewind or a copy.</param>
    public TimeSpan Fail(string term, bool copies)
    {
        _failures = _term == term ? _failures + 1 : 1;
        _term = term;
        _since = time.GetTimestamp();
        var doubled = TimeSpan.FromSeconds(1 << Math.Min(_failures - 1, 10));
        var most = copies ? Longest : LongestForStart;
        return _length = doubled < most ? doubled : most;
    }

    /// <summary>An operator has cancelled the job, and needs time to act before the next one; returns how long that is.</summary>
    public TimeSpan Cancel(string term)
    {
        Fail(term, copies: true);
        return _length = Longest;
    }

    /// <summary>Forgets what has failed.</summary>
    public void End() => _failures = 0;
}
