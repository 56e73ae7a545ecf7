namespace PgCluster.Bench;

/// <summary>One measurement of PgCluster and of its baseline.</summary>
internal sealed record Comparison(string Name, Samples Ours, Samples Baseline)
{
    public double Ratio => Ours.Median / Baseline.Median;

    /// <summary>The contender that is first in one round is second in the next.</summary>
    public static async Task<Comparison> MeasureAsync(
        string name, string unit, int rounds, Func<Task<double>> ours, Func<Task<double>> baseline)
    {
        List<double>[] values = [[], []];
        for (var round = 0; round < rounds; round++)
        {
            foreach (var contender in new[] { round % 2, (round + 1) % 2 })
            {
                values[contender].Add(await (contender == 0 ? ours : baseline)());
            }

            BenchOutput.Progress(FormattableString.Invariant($"{name}: {values[0][^1]:0.00} {unit}, baseline {values[1][^1]:0.00} {unit}"));
        }

        return new(name, new(name, unit, values[0]), new(name, unit, values[1]));
    }

    public static void Print(string bench, IReadOnlyList<Comparison> comparisons, bool asJson)
    {
        if (asJson)
        {
            BenchOutput.Object(new
            {
                bench,
                machine = BenchOutput.Machine(),
                results = comparisons.Select(
                    c => new { c.Name, ours = c.Ours.ToJson(), baseline = c.Baseline.ToJson(), ratio = Samples.Round(c.Ratio) }),
            });
        }
        else
        {
            BenchOutput.Table(
                ["", "PgCluster", "baseline", "unit", "ratio"],
                comparisons.Select(c => (IReadOnlyList<object>)[c.Name, c.Ours.Median, c.Baseline.Median, c.Ours.Unit, c.Ratio]));
        }
    }
}
