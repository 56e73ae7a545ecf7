namespace PgCluster.Engine.Health;

/// <summary>
/// Counts errors per node and kind in a sliding window. A node is avoided while a count is at the threshold. At most that many timestamps
/// are kept per node and kind. Thread-safe.
/// </summary>
internal sealed class CircuitBreaker
{
    private readonly TimeSpan _window;
    private readonly int _threshold;
    private readonly TimeProvider _time;
    private readonly CancellationToken _stopped;
    private readonly Lock _sync = new();
    private readonly Dictionary<(string Node, NodeErrorKind Kind), Queue<long>> _errors = [];

    /// <param name="window">How long an error counts.</param>
    /// <param name="threshold">The number of errors that opens the breaker.</param>
    /// <param name="stopped">Once cancelled, errors are ignored and no node is avoided any more.</param>
    public CircuitBreaker(TimeSpan window, int threshold, TimeProvider time, CancellationToken stopped = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(window, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(threshold, 1);
        _window = window;
        _threshold = threshold;
        _time = time;
        _stopped = stopped;
    }

    public void Record(string node, NodeErrorKind kind)
    {
        if (_stopped.IsCancellationRequested)
        {
            return;
        }

        lock (_sync)
        {
            var key = (node, kind);
            if (!_errors.TryGetValue(key, out var moments))
            {
                _errors.Add(key, moments = new Queue<long>(_threshold));
            }

            // Only the newest errors matter. If they are all within the window, the breaker is open.
            if (moments.Count == _threshold)
            {
                moments.Dequeue();
            }

            moments.Enqueue(_time.GetTimestamp());
        }
    }

    /// <summary>Errors of that kind that have not left the window, at most the threshold.</summary>
    public int Count(string node, NodeErrorKind kind)
    {
        if (_stopped.IsCancellationRequested)
        {
            return 0;
        }

        lock (_sync)
        {
            if (!_errors.TryGetValue((node, kind), out var moments))
            {
                return 0;
            }

            while (moments.TryPeek(out var oldest) && _time.GetElapsedTime(oldest) >= _window)
            {
                moments.Dequeue();
            }

            return moments.Count;
        }
    }

    /// <summary>True when errors of that kind have reached the threshold.</summary>
    public bool IsOpen(string node, NodeErrorKind kind) => Count(node, kind) >= _threshold;

    /// <summary>True when errors of either kind have reached the threshold.</summary>
    public bool IsOpen(string node) => IsOpen(node, NodeErrorKind.Read) || IsOpen(node, NodeErrorKind.Write);
}

/// <summary>What failed on a node.</summary>
internal enum NodeErrorKind
{
    /// <summary>A read or a probe.</summary>
    Read = 0,

    Write,
}
