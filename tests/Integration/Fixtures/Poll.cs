using System.Diagnostics;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>Waits for something that can only be looked at again and again.</summary>
public static class Poll
{
    /// <summary>A budget that only a failure uses up: busy machines are slow.</summary>
    public static readonly TimeSpan Budget = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Returns when the condition holds; fails with what was waited for. While etcd does not answer, or elects, it does not hold.
    /// </summary>
    public static async Task UntilAsync(string what, Func<Task<bool>> condition, TimeSpan? budget = null)
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var (store, began) = ("", clock.Elapsed);
            try
            {
                if (await condition())
                {
                    return;
                }
            }
            catch (PgClusterException e) when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum)
            {
                store = $" {e.Message}";
            }

            if (clock.Elapsed > (budget ?? Budget))
            {
                throw new TimeoutException($"Waited {clock.Elapsed.TotalSeconds:0.0} s until {what}.{store}");
            }

            // A probe of a whole cluster takes processor time from every agent and server, so expensive probes are less frequent.
            var rest = TimeSpan.FromMilliseconds(Math.Min(3 * (clock.Elapsed - began).TotalMilliseconds, 400));
            await Task.Delay(NextLook(clock.Elapsed) + rest, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>
    /// When to look again after such a time: a look at a whole cluster costs every agent something, and what has taken seconds already is
    /// not missed by a tenth of one.
    /// </summary>
    internal static TimeSpan NextLook(TimeSpan waited) => TimeSpan.FromMilliseconds(Math.Clamp(waited.TotalMilliseconds / 20, 5, 100));

    /// <inheritdoc cref="UntilAsync(string, Func{Task{bool}}, TimeSpan?)"/>
    public static Task UntilAsync(string what, Func<bool> condition, TimeSpan? budget = null) =>
        UntilAsync(what, () => Task.FromResult(condition()), budget);
}
