using PgCluster.Bench;
using PgCluster.Bench.Layouts;

// What TLS, backups, more nodes and more databases cost, compared with three plain nodes.
if (BenchArguments.Parse(args, ("failovers", 15, 0), ("nodes", 9, 0), ("databases", 300, 0), ("idle-seconds", 20, 1)) is not { } arguments)
{
    return 2;
}

using var stop = Interrupt.Source();
var (token, idle) = (stop.Token, TimeSpan.FromSeconds(arguments["idle-seconds"]));
List<Comparison> comparisons = [];
try
{
    await using var plain = await Layout.CreateAsync(new() { Name = "plain" }, token);
    if (arguments["failovers"] > 0)
    {
        await using var full = await Layout.CreateAsync(new() { Name = "full", Tls = true, Backup = true }, token);
        await CompareFailoversAsync("TLS and backups", full, plain, arguments["failovers"]);
    }

    if (arguments["nodes"] > 0)
    {
        await using var large = await Layout.CreateAsync(new() { Name = "nodes", Nodes = arguments["nodes"] }, token);
        await CompareGrowthAsync($"{arguments["nodes"]} nodes", large, plain);
    }

    if (arguments["databases"] > 0)
    {
        await using var crowded = await Layout.CreateAsync(new() { Name = "databases" }, token);
        await crowded.AddDatabasesAsync(arguments["databases"]);
        await CompareGrowthAsync($"{arguments["databases"]} databases", crowded, plain);
    }
}
catch (OperationCanceledException) when (token.IsCancellationRequested)
{
    return 130;
}

Comparison.Print("layouts", comparisons, arguments.Json);
return 0;

async Task CompareFailoversAsync(string name, Layout layout, Layout baseline, int rounds) => comparisons.Add(await Comparison.MeasureAsync(
    $"{name}: write gap of a planned failover", "ms", rounds, layout.MeasureFailoverAsync, baseline.MeasureFailoverAsync));

async Task CompareGrowthAsync(string name, Layout layout, Layout baseline)
{
    var loads = await Task.WhenAll(layout.MeasureIdleAgentsAsync(idle), baseline.MeasureIdleAgentsAsync(idle));
    comparisons.Add(new($"{name}: busiest idle agent", new("", "% of a core", [loads[0]]), new("", "% of a core", [loads[1]])));
    comparisons.Add(await Comparison.MeasureAsync(
        $"{name}: plan of a failover", "ms", 3, layout.MeasurePlanAsync, baseline.MeasurePlanAsync));
    await CompareFailoversAsync(name, layout, baseline, 3);
}
