namespace PgCluster.Core.Operations;

/// <summary>A token that is cancelled by a timeout or by the caller's token.</summary>
internal sealed class TimeLimit : IDisposable
{
    private readonly CancellationTokenSource _timer;
    private readonly CancellationTokenSource _either;

    public TimeLimit(TimeSpan length, TimeProvider time, CancellationToken caller)
    {
        _timer = new CancellationTokenSource(length, time);
        _either = CancellationTokenSource.CreateLinkedTokenSource(_timer.Token, caller);
    }

    public CancellationToken Token => _either.Token;

    /// <summary>True if the timeout has expired, whether or not the caller has cancelled.</summary>
    public bool IsOver => _timer.IsCancellationRequested;

    /// <summary>Restarts the timeout with a new length, unless it has already expired.</summary>
    public void Restart(TimeSpan length) => _timer.CancelAfter(length);

    public void End() => _timer.Cancel();

    public void Dispose()
    {
        _either.Dispose();
        _timer.Dispose();
    }
}
