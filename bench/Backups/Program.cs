using PgCluster.Bench;
using PgCluster.Bench.Backups;

var arguments = BenchArguments.Parse(args, ("scale", 10, 1), ("rounds", 3, 1));
if (arguments is null)
{
    return 2;
}

using var stop = Interrupt.Source();
var token = stop.Token;
List<Comparison> comparisons = [];
try
{
    await using (var listed = await Site.CreateAsync("listed", token))
    {
        await listed.GrowArchiveAsync((ulong)arguments["scale"] * 500, token);
        var small = await RepeatAsync(arguments["rounds"], () => listed.ListAsync(token));
        await listed.GrowArchiveAsync((ulong)arguments["scale"] * 5000, token);
        var large = await RepeatAsync(arguments["rounds"], () => listed.ListAsync(token));
        comparisons.Add(new("check of the archive, at ten times the size", large, small));
    }

    await using var archiving = await Site.CreateAsync("archive", token);
    List<double> memory = [];
    List<Samples> gaps = [];
    foreach (var scale in new[] { arguments["scale"], arguments["scale"] * 10 })
    {
        await archiving.FillAsync(scale, token);
        var hand = await ByHand.PrepareAsync(archiving, token);
        await using var agent = new MemorySampler(await archiving.FindPrimaryAgentAsync(token));
        comparisons.Add(await Comparison.MeasureAsync(
            $"full backup, scale {scale}", "s", arguments["rounds"], () => archiving.BackUpAsync(token), () => hand.BackUpAsync(token)));
        var target = await archiving.MarkTargetAsync(token);
        comparisons.Add(await Comparison.MeasureAsync(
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

Comparison.Print("backups", comparisons, arguments.Json);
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
