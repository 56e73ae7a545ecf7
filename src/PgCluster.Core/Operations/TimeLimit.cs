namespace PgCluster.Core.Operations;

/// <summary>A token that is cancelled when the time is over, or with the caller's.</summary>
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

    /// <summary>True when the time is over, whatever the caller has done.</summary>
    public bool IsOver => _timer.IsCancellationRequested;

    /// <summary>Gives it another length, counted from now, unless it is over.</summary>
    public void Restart(TimeSpan length) => _timer.CancelAfter(length);

    public void End() => _timer.Cancel();

    public void Dispose()
    {
        _either.Dispose();
        _timer.Dispose();
    }
}
