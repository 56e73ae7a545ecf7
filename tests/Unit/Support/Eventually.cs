using System.Runtime.CompilerServices;

namespace PgCluster.Tests.Unit.Support;

/// <summary>Waits for work on other threads. The time limit only turns a hang into a failure.</summary>
internal static class Eventually
{
    public static async Task TrueAsync(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        for (var began = TimeProvider.System.GetTimestamp(); !condition();)
        {
            Assert.True(TimeProvider.System.GetElapsedTime(began) < TimeSpan.FromSeconds(20), $"still false: {what}");
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }
    }

    public static Task AdvanceUntilAsync(
        this FakeTimeProvider time, Func<bool> condition, TimeSpan step, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        TrueAsync(
            () =>
            {
                if (condition())
                {
                    return true;
                }

                time.Advance(step);
                return false;
            },
            what);
}
