namespace PgCluster.Engine.Node;

/// <summary>
/// The backoff between attempts to start or rejoin a server, which doubles after each consecutive failure. Without it, a persistent error
/// would cost a base backup every few seconds. For a rejoin, a new leader term resets it.
/// </summary>
internal sealed class StartBackoff(TimeProvider time)
{
    /// <summary>The maximum delay after a rewind or a base backup.</summary>
    internal static readonly TimeSpan Longest = TimeSpan.FromMinutes(5);

    /// <summary>The maximum delay after a plain start, which is cheap.</summary>
    internal static readonly TimeSpan LongestForStart = TimeSpan.FromSeconds(10);

    private string? _term;
    private int _failures;
    private long _since;
    private TimeSpan _length;

    /// <summary>True while it is too early for another attempt in this leader term.</summary>
    public bool IsOn(string? term = null) => _failures > 0 && _term == term && time.GetElapsedTime(_since) < _length;

    /// <summary>Counts a failure, and returns the delay before the next attempt.</summary>
    /// <param name="term">The leader's term; null if the attempt did not depend on a leader.</param>
    /// <param name="copies">True if the attempt was a rewind or a base backup.</param>
    public TimeSpan Fail(string? term = null, bool copies = false)
    {
        _failures = _term == term ? _failures + 1 : 1;
        _term = term;
        _since = time.GetTimestamp();
        var doubled = TimeSpan.FromSeconds(1 << Math.Min(_failures - 1, 10));
        var most = copies ? Longest : LongestForStart;
        return _length = doubled < most ? doubled : most;
    }

    /// <summary>Returns the delay after an operator has cancelled the job. It gives the operator time to act.</summary>
    public TimeSpan Cancel(string term)
    {
        Fail(term, copies: true);
        return _length = Longest;
    }

    /// <summary>Resets the backoff.</summary>
    public void End() => _failures = 0;
}
