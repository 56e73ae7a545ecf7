namespace PgCluster.Tests.Simulation.Runtime;

/// <summary>The only source of chance in a run: SplitMix64, so that a seed means the same in every version of .NET.</summary>
internal sealed class Dice(long seed)
{
    private ulong _state = (ulong)seed;

    public bool Chance(double probability) => probability > 0 && Fraction() < probability;

    /// <summary>Both bounds are included.</summary>
    public int Between(int least, int most) => least + (int)(Fraction() * (most - least + 1));

    public double Between(double least, double most) => least + (Fraction() * (most - least));

    public TimeSpan Between(TimeSpan least, TimeSpan most) => new(least.Ticks + (long)(Fraction() * (most.Ticks - least.Ticks)));

    /// <summary>Every order of magnitude between the bounds is equally likely.</summary>
    public TimeSpan Spread(TimeSpan least, TimeSpan most) => least * Math.Pow(most / least, Fraction());

    public T Pick<T>(params IReadOnlyList<T> choices) => choices[Between(0, choices.Count - 1)];

    public T[] Shuffle<T>(IEnumerable<T> items) => [.. items.OrderBy(_ => Fraction())];

    private double Fraction()
    {
        var mixed = _state += 0x9E3779B97F4A7C15;
        mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
        return ((mixed ^ (mixed >> 31)) >> 11) / (double)(1UL << 53);
    }
}
