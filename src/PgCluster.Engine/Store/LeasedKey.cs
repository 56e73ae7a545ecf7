using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Store;

/// <summary>
/// Keeps one key in the store for as long as this process lives: under a lease, written again when its value changes or the lease was lost.
/// </summary>
internal sealed partial class LeasedKey(
    IClusterStore store, string key, TimeSpan timeToLive, TimeSpan retry, TimeProvider time, ILogger logger)
{
    private readonly KeptLease _kept = new(store, timeToLive, time);
    private readonly Episode _trouble = new(time);
    private TaskCompletionSource _changed = new();

    /// <summary>True while the lease is alive: the store answers.</summary>
    public bool IsAlive => _kept.IsAlive;

    /// <summary>To be called whenever the value may have changed.</summary>
    public void Wake() => Volatile.Read(ref _changed).TrySetResult();

    /// <summary>Works until one of the tokens ends it.</summary>
    /// <param name="value">What stands there.</param>
    /// <param name="stop">The key goes with it.</param>
    /// <param name="followed">This process's successor writes the key from then on: it stays for that one.</param>
    public async Task RunAsync(Func<string> value, CancellationToken stop, CancellationToken followed)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, followed);
        var cancellationToken = either.Token;
        (IStoreLease, string)? written = null;
        try
        {
            while (true)
            {
                // Before the value is looked at: what changes after that look ends the wait.
                var changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                Volatile.Write(ref _changed, changed);
                try
                {
                    var lease = await _kept.GetAsync(cancellationToken);
                    if (value() is var now && (lease, now) != written)
                    {
                        written = null;
                        await store.PutAsync(key, now, lease, cancellationToken);
                        written = (lease, now);
                    }

                    using var lost = lease.Lost.Register(Wake);
                    await changed.Task.WaitAsync(cancellationToken);
                }
                catch (PgClusterException e)
                {
                    if (_trouble.IsNews())
                    {
                        LogFailed(key, e.Message);
                    }

                    await changed.Task.WaitAsync(retry, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }

                cancellationToken.ThrowIfCancellationRequested();
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }
        finally
        {
            await _kept.EndAsync(followed.IsCancellationRequested);
        }
    }

    [LoggerMessage(9301, LogLevel.Warning, "Could not write the etcd key {Key}: {Error}")]
    private partial void LogFailed(string key, string error);
}
