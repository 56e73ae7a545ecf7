using PgCluster.Handoff;

namespace PgCluster.Agent.Hosting;

/// <summary>One successor's attempt to replace the active daemon, as that daemon sees it.</summary>
internal sealed class HandoffAttempt : IDisposable
{
    private readonly CancellationTokenSource _asked = new();
    private readonly TaskCompletionSource<TransferredState> _given = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _nothing = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Cancelled when the successor is ready, so that the daemon stops its work.</summary>
    public CancellationToken Asked => _asked.Token;

    /// <summary>Completes if the attempt fails.</summary>
    public Task CameToNothing => _nothing.Task;

    /// <summary>Asks the daemon to stop its work, and waits for its state.</summary>
    /// <exception cref="HandoffRefusedException">The daemon cannot stop its work at this time.</exception>
    public async Task<TransferredState> AskAsync(CancellationToken cancellationToken)
    {
        await _asked.CancelAsync();
        return await _given.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Provides the state after the daemon has stopped its work.</summary>
    public void Give(TransferredState state) => _given.TrySetResult(state);

    /// <summary>Refuses the handoff. The daemon continues.</summary>
    public void Refuse(string why) => _given.TrySetException(new HandoffRefusedException(why));

    public void End() => _nothing.TrySetResult();

    public void Dispose() => _asked.Dispose();
}

/// <summary>Stops a process whose test of the handoff has passed.</summary>
internal sealed class RehearsedException : Exception;
