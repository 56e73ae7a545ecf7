using System.Runtime.ExceptionServices;

namespace PgCluster.Engine.Node;

/// <summary>One run of work that continues beside the main loop until it ends or is cancelled.</summary>
#pragma warning disable CA1001 // Its token source has no timer, and may be cancelled at any moment.
internal class BackgroundWork
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _cancelled = new();
    private readonly TaskCompletionSource<Exception?> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static BackgroundWork None { get; } = Start(_ => Task.CompletedTask);

    /// <summary>Completes when the work has ended, with its error or null. It never fails.</summary>
    public Task<Exception?> Ended => _ended.Task;

    public static BackgroundWork Start(Func<CancellationToken, Task> work)
    {
        var run = new BackgroundWork();
        _ = run.RunAsync(work);
        return run;
    }

    /// <summary>Waits for the end of the work, and throws its error.</summary>
    public async Task CompleteAsync()
    {
        if (await Ended is { } error)
        {
            ExceptionDispatchInfo.Throw(error);
        }
    }

    /// <summary>Returns when the work has ended.</summary>
    public Task CancelAsync()
    {
        _cancelled.Cancel();
        return Ended;
    }

    /// <param name="conclude">Gets the work's error or null before <see cref="Ended"/> completes, and returns the one to report.</param>
    public async Task RunAsync(Func<CancellationToken, Task> work, Func<Exception?, Exception?>? conclude = null)
    {
        Exception? error = null;
        try
        {
            await work(_cancelled.Token);
        }
#pragma warning disable CA1031 // Any error must end the work, or its callers would wait forever.
        catch (Exception e)
#pragma warning restore CA1031
        {
            error = e;
        }

        _ended.SetResult(conclude is null ? error : conclude(error));
    }
}
