using PgCluster;
using PgCluster.Bench;
using PgCluster.Bench.Patroni;

// The write gap of a planned failover under Patroni: Invoke-PgFailover beside patronictl switchover. Both use the same cluster and the same
// pooler, whose proxy follows the new primary. Only the first pauses it.
if (BenchArguments.Parse(args, ("rounds", 9, 1), ("warmup", 1, 0)) is not { } arguments)
{
    return 2;
}

if (!File.Exists(Site.Program))
{
    Console.Error.WriteLine("this benchmark requires Debian's package patroni");
    return 2;
}

using var stop = Interrupt.Source();
var (machine, rounds) = (BenchOutput.MachineText(), new List<(bool IsOurs, WriteGapReport Report)>());
await using (var site = new Site(stop.Token))
{
    await site.CreateAsync();
    for (var i = -arguments["warmup"]; i < arguments["rounds"]; i++)
    {
        foreach (var isOurs in (bool[])[i % 2 == 0, i % 2 != 0])
        {
            var report = await site.MeasureAsync(isOurs);
            BenchOutput.Progress($"round {i + 1}, {NameOf(isOurs)}: {report.WriteGapMs:0} ms, {report.ClientErrors} errors");
            rounds.AddRange(i < 0 ? [] : [(isOurs, report)]);
        }
    }
}

var results = rounds.GroupBy(r => r.IsOurs, r => r.Report).OrderBy(group => group.Key).Select(group => (
    Gaps: new Samples(NameOf(group.Key), "ms", [.. group.Select(r => r.WriteGapMs)]),
    Errors: group.Sum(r => r.ClientErrors),
    Lost: group.Sum(r => r.LostCommits))).ToArray();
var ratio = Samples.Round(results[1].Gaps.Median / results[0].Gaps.Median);
if (arguments.Json)
{
    BenchOutput.Object(new
    {
        bench = "patroni",
        machine = BenchOutput.Machine(),
        ratio,
        results = results.Select(
            r => new { name = r.Gaps.Name, gap_ms = r.Gaps.ToJson(), client_errors = r.Errors, lost_commits = r.Lost }),
    });
}
else
{
    BenchOutput.Table(
        ["write gap, ms", "median", "min", "max", "client errors", "lost commits"],
        results.Select(r => (IReadOnlyList<object>)[r.Gaps.Name, r.Gaps.Median, r.Gaps.Minimum, r.Gaps.Maximum, r.Errors, r.Lost]));
    Console.Out.WriteLine(FormattableString.Invariant($"ratio of the medians: {ratio:0.00} (target: at most 1)\n{machine}"));
}

return results[1].Errors + results[1].Lost == 0 ? 0 : 1;

static string NameOf(bool isOurs) => isOurs ? "Invoke-PgFailover" : "patronictl switchover";
