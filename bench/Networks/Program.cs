using PgCluster.Bench;
using PgCluster.Bench.Networks;

// Failovers of the installed product on a network with latency, beside Patroni; or its behavior on an unreliable network.
if (BenchArguments.Parse(
    args, ("rounds", 5, 1), ("near-ms", 1, 1), ("far-ms", 30, 0), ("patroni", 1, 0), ("blip-minutes", 0, 0), ("seed", 1, 0),
    ("disturbances", 0, 0), ("sites", 0, 0))
    is not { } arguments)
{
    return 2;
}

if (Bed.Root is null)
{
    return await Bed.EnterAsync(args);
}

using var stop = Interrupt.Source();
var (machine, bed) = (BenchOutput.MachineText(), new Bed(stop.Token));
await bed.ConnectAsync();
await using var ours = new OurCluster(bed);
if (arguments["blip-minutes"] > 0)
{
    await ours.CreateAsync();
    var soak = await new BlipSoak(bed, ours, new(arguments["seed"])).RunAsync(TimeSpan.FromMinutes(arguments["blip-minutes"]));
    BenchOutput.Object(new { bench = "networks", machine = BenchOutput.Machine(), soak });
    return soak.Passed ? 0 : 1;
}

if (arguments["disturbances"] > 0)
{
    await ours.CreateAsync();
    var disturbances = new Disturbances(bed, ours);
    var lostCommits = await disturbances.RunAsync();
    await disturbances.LoseLockHolderAsync();
    BenchOutput.Object(new { bench = "networks", machine = BenchOutput.Machine(), disturbances.Results, lost_commits = lostCommits });
    return lostCommits == 0 && disturbances.Results.TrueForAll(result => result.Failovers <= result.AllowedFailovers) ? 0 : 1;
}

var (measurements, lost) = arguments["sites"] > 0 ? await MeasureSitesAsync() : await MeasureContendersAsync();
if (arguments.Json)
{
    BenchOutput.Object(new { bench = "networks", machine = BenchOutput.Machine(), measurements, lost_commits = lost });
}
else
{
    BenchOutput.Table(
        ["fault", "round trip, ms", "cluster", "clients connect to", "n", "median wait, s", "min", "max", "most errors"],
        from measurement in measurements
        group measurement by (measurement.Fault, measurement.RoundTripMs, measurement.Contender, measurement.Route) into same
        let waits = new Samples("", "s", [.. same.Select(measurement => measurement.Seconds)])
        orderby same.Key.Fault, same.Key.RoundTripMs
        select (IReadOnlyList<object>)
        [
            same.Key.Fault, same.Key.RoundTripMs, same.Key.Contender, same.Key.Route, waits.Values.Count, waits.Median, waits.Minimum,
            waits.Maximum, same.Max(measurement => measurement.Errors),
        ]);
    Console.Out.WriteLine(FormattableString.Invariant($"lost commits: {lost}\n{machine}"));
}

var failed = measurements.Where(m => m is { Fault: "planned", Errors: > 0 });
return lost == 0 && failed.All(m => m.Contender.StartsWith("Patroni", StringComparison.Ordinal)) ? 0 : 1;

async Task<(List<Measurement>, int)> MeasureSitesAsync()
{
    var sites = new SiteRounds(bed, ours, arguments["near-ms"], arguments["far-ms"]);
    await sites.RunAsync(arguments["rounds"]);
    return (sites.Measurements, sites.LostCommits);
}

async Task<(List<Measurement>, int)> MeasureContendersAsync()
{
    List<FailoverRounds> results = [];
    foreach (var contender in (IContender[])(arguments["patroni"] > 0 ? [ours, new PatroniCluster(bed)] : [ours]))
    {
        bed.Switch.RoundTrip = TimeSpan.Zero;
        await contender.CreateAsync();
        results.Add(new(bed, contender));
        foreach (var roundTrip in ((int[])[arguments["near-ms"], arguments["far-ms"]]).Where(ms => ms > 0))
        {
            await results[^1].RunAsync(roundTrip, arguments["rounds"]);
        }

        await bed.RunAsync("bed", ["cut", "pg04", .. contender.Nodes]);
    }

    return ([.. results.SelectMany(result => result.Measurements)], results.Sum(result => result.LostCommits));
}
