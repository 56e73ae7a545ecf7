using PgCluster.Bench;
using PgCluster.Bench.Backups;

var arguments = BenchArguments.Parse(args, ("scale", 10, 1), ("rounds", 3, 1), ("failovers", 9, 1));
if (arguments is null)
{
    return 2;
}

using var stop = Interrupt.Source();
var token = stop.Token;
List<Comparison> comparisons = [];
try
{
    await using (var listed = await Site.CreateAsync("listed", backup: true, token))
    {
        await listed.GrowArchiveAsync((ulong)arguments["scale"] * 500, token);
        var small = await RepeatAsync(arguments["rounds"], () => listed.ListAsync(token));
        await listed.GrowArchiveAsync((ulong)arguments["scale"] * 5000, token);
        var large = await RepeatAsync(arguments["rounds"], () => listed.ListAsync(token));
        comparisons.Add(new("check of the archive, at ten times the size", large, small));
    }

    await using var archiving = await Site.CreateAsync("archive", backup: true, token);
    await using (var plain = await Site.CreateAsync("plain", backup: false, token))
    {
        comparisons.Add(await CompareAsync(
            "pause of a failover, with and without an archive", "ms", arguments["failovers"], () => archiving.FailOverAsync(token),
            () => plain.FailOverAsync(token)));
    }

    List<double> memory = [];
    List<Samples> gaps = [];
    foreach (var scale in new[] { arguments["scale"], arguments["scale"] * 10 })
    {
        await archiving.FillAsync(scale, token);
        var hand = await ByHand.PrepareAsync(archiving, token);
        await using var agent = new MemorySampler(await archiving.FindPrimaryAgentAsync(token));
        comparisons.Add(await CompareAsync(
            $"full backup, scale {scale}", "s", arguments["rounds"], () => archiving.BackUpAsync(token), () => hand.BackUpAsync(token)));
        var target = await archiving.MarkTargetAsync(token);
        comparisons.Add(await CompareAsync(
            $"restore, scale {scale}", "s", arguments["rounds"], () => archiving.RestoreAsync(target, token),
            () => hand.RestoreAsync(target, token)));
        memory.Add(agent.PeakMegabytes);
        gaps.Add(await RepeatAsync(arguments["rounds"], () => archiving.ReplaceAsync(token)));
    }

    comparisons.Add(new("write gap of a restore, at ten times the size", gaps[1], gaps[0]));
    comparisons.Add(new("peak memory of the agent, at ten times the size", new("", "MB", [memory[1]]), new("", "MB", [memory[0]])));
}
catch (OperationCanceledException) when (token.IsCancellationRequested)
{
    return 130;
}

if (arguments.Json)
{
    BenchOutput.Object(new
    {
        bench = "backups",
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

return 0;

static async Task<Samples> RepeatAsync(int rounds, Func<Task<double>> measure)
{
    List<double> seconds = [];
    while (seconds.Count < rounds)
    {
        seconds.Add(await measure());
    }

    return new("", "s", seconds);
}

// The contender that is first in one round is second in the next.
static async Task<Comparison> CompareAsync(string name, string unit, int rounds, Func<Task<double>> ours, Func<Task<double>> baseline)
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

internal sealed record Comparison(string Name, Samples Ours, Samples Baseline)
{
    public double Ratio => Ours.Median / Baseline.Median;
}
