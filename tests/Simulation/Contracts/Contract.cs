namespace PgCluster.Tests.Simulation.Contracts;

/// <summary>
/// Scripts that state how a server behaves. Each runs against the real server and against the simulated one, and throws where a
/// server behaves otherwise.
/// </summary>
internal abstract class Contract(TimeProvider time, CancellationToken token)
{
    // Time for something that must not happen to happen all the same.
    private static readonly TimeSpan Grace = Ms(500);
    private static readonly TimeSpan Patience = Seconds(60);

    protected CancellationToken Token => token;

    protected static void Expect<T>(T expected, T found)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, found))
        {
            throw new InvalidOperationException($"expected '{expected}', found '{found}'");
        }
    }

    protected static async Task ExpectErrorAsync(Reason reason, Task call)
    {
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Expect(reason, (call.Exception?.InnerException as PgClusterException)?.Reason);
    }

    protected async Task EventuallyAsync<T>(T expected, Func<Task<T>> read)
    {
        var began = time.GetTimestamp();
        while (await read() is var found && !EqualityComparer<T>.Default.Equals(expected, found))
        {
            if (time.GetElapsedTime(began) > Patience)
            {
                Expect(expected, found);
            }

            await Task.Delay(Ms(20), time, token);
        }
    }

    protected Task GraceAsync() => Task.Delay(Grace, time, token);

    protected async Task ExpectWaitingAsync(Task call)
    {
        await GraceAsync();
        Expect(false, call.IsCompleted);
    }

    protected TimeLimit Briefly() => new(Grace, time, token);
}
