using PgCluster.Bench;
using PgCluster.Bench.MajorUpgrade;

var arguments = BenchArguments.Parse(args, ("tables", 100, 1), ("rows", 2000, 1), ("many-tables", 10_000, 0), ("rounds", 3, 1));
if (arguments is null)
{
    return 2;
}

using var stop = Interrupt.Source();
List<Comparison> comparisons = [];
try
{
    List<UpgradeTimes> small = [], large = [];
    while (small.Count < arguments["rounds"])
    {
        small.Add(await UpgradeRound.RunAsync(arguments["tables"], arguments["rows"], stop.Token));
        large.Add(await UpgradeRound.RunAsync(arguments["tables"], arguments["rows"] * 10, stop.Token));
    }

    comparisons.Add(new($"write gap and pg_upgrade alone, {arguments["tables"]} tables", Of(small, t => t.Gap), Of(small, t => t.Alone)));
    comparisons.Add(new("write gap, at ten times the rows", Of(large, t => t.Gap), Of(small, t => t.Gap)));
    foreach (var tables in arguments["many-tables"] > 0 ? [10, arguments["many-tables"]] : Array.Empty<int>())
    {
        List<UpgradeTimes> one = [await UpgradeRound.RunAsync(tables, 1, stop.Token)];
        comparisons.Add(new($"write gap and pg_upgrade alone, {tables} tables", Of(one, t => t.Gap), Of(one, t => t.Alone)));
        comparisons.Add(new($"write gap and rehearsal, {tables} tables", Of(one, t => t.Gap), Of(one, t => t.Rehearsed)));
        comparisons.Add(new($"write gap and estimate, {tables} tables", Of(one, t => t.Gap), Of(one, t => t.Estimated)));
    }
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    return 130;
}

Comparison.Print("major upgrade", comparisons, arguments.Json);
return 0;

static Samples Of(List<UpgradeTimes> rounds, Converter<UpgradeTimes, double> seconds) => new("", "s", rounds.ConvertAll(seconds));
