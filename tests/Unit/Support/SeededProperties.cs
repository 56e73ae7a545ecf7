using FsCheck;
using FsCheck.Fluent;

namespace PgCluster.Tests.Unit.Support;

/// <summary>Checks a property with the same inputs in every run. PROPERTY_SEED selects other inputs.</summary>
internal static class SeededProperties
{
    // FsCheck's generator requires an odd increment.
    private const ulong Increment = 0x9E3779B97F4A7C15;

    private static readonly ulong Seed = ulong.TryParse(Environment.GetEnvironmentVariable("PROPERTY_SEED"), out var seed) ? seed : 1;

    public static void Verify(this Property property, int cases = 100, int largestSize = 100) =>
        property.Check(
            Config.QuickThrowOnFailure.WithReplay(Seed, Increment).WithMaxTest(cases).WithEndSize(largestSize).WithQuietOnSuccess(true));
}
