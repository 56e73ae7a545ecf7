using System.Text.RegularExpressions;
using Npgsql;
using PgCluster.Client;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Switchover.InterruptedMoves;

/// <summary>A connection breaks during the cutover. The report names the database that takes writes, and no commit is lost.</summary>
public sealed partial class CutoverCutTests(PublishingServers servers, ITestOutputHelper output) : IClassFixture<PublishingServers>
{
    private const string Write = "INSERT INTO t DEFAULT VALUES";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_commit_of_the_cutover_that_arrives_late_is_reported_as_the_cutover()
    {
        await using var move = await CreateAsync(SwitchoverEngine.Changelog);
        var cut = new Cut(CutMoment.InFlight, (step, sql) => step == "flip" && sql == "COMMIT");
        await using var relays = new Relays(servers, move, cut);

        var report = await relays.RunAsync(rollback: false);

        Assert.Equal(("flip: COMMIT", OperationOutcome.Succeeded), (cut.Statement, report.Outcome));
        await Assert.ThrowsAsync<PostgresException>(() => move.OnSourceAsync(Write));
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData(SwitchoverEngine.Logical, false)]
    [InlineData(SwitchoverEngine.Changelog, true)]
    [InlineData(SwitchoverEngine.Logical, true)]
    [InlineData(SwitchoverEngine.Changelog, false)]
    public async Task The_report_matches_the_databases_whichever_statement_is_cut(SwitchoverEngine engine, bool rollback)
    {
        var cuts = 0;
        foreach (var moment in Enum.GetValues<CutMoment>())
        {
            cuts += await CutEachAsync(engine, rollback, moment);
        }

        Assert.InRange(cuts, 40, 400);
    }

    /// <summary>Each run cuts the first statement of the cutover that no run has cut yet. Returns how many were cut.</summary>
    private async Task<int> CutEachAsync(SwitchoverEngine engine, bool rollback, CutMoment moment)
    {
        HashSet<string> done = [];
        while (true)
        {
            await using var move = await CreateAsync(engine);
            var cut = new Cut(moment, (_, _) => false);
            await using var relays = new Relays(servers, move, cut);
            if (rollback)
            {
                Assert.Null((await relays.RunAsync(rollback: false)).Error);
            }

            var (from, to) = rollback ? (move.Target, move.Source) : (move.Source, move.Target);
            var (moved, written) = (false, 1);
            while (!moved)
            {
                Dictionary<string, int> occurrences = [];
                cut.Arm((step, sql) =>
                {
                    // In flight, only a statement that commits differs from one that never arrives.
                    if (moment == CutMoment.InFlight && !sql.Contains("COMMIT", StringComparison.OrdinalIgnoreCase))
                    {
                        return false;
                    }

                    // Across runs, a statement is identified by its step, its text without ids and numbers, and its repetition.
                    var statement = IdOrNumber().Replace($"{step} {sql}", "#");
                    occurrences[statement] = occurrences.GetValueOrDefault(statement) + 1;
                    return done.Add($"{statement} {occurrences[statement]}");
                });
                cut.BeforeStop = () => TwoDatabases.ExecuteAsync(from, Write);
                var report = await relays.RunAsync(rollback);
                output.WriteLine($"{moment} {report.Outcome}: {cut.Statement}");
                moved = report.NewPrimary is not null && report.NewPrimary != report.OldPrimary;
                Assert.True(moved || report is { Outcome: OperationOutcome.RolledBack }, report.Error);

                // The database that the report names must accept this row, and also have the one from before the stop.
                await TwoDatabases.ExecuteAsync(moved ? to : from, Write);
                written += 2;
                Assert.Equal(written, await TwoDatabases.ScalarAsync<long>(moved ? to : from, "SELECT count(*) FROM t"));
                if (moved || rollback)
                {
                    await Assert.ThrowsAsync<PostgresException>(() => TwoDatabases.ExecuteAsync(moved ? from : to, "DELETE FROM t"));
                }
            }

            // A run without a cut has met no new statement.
            if (cut.Statement is null)
            {
                return done.Count;
            }
        }
    }

    private async Task<Move> CreateAsync(SwitchoverEngine engine)
    {
        var move = await Move.CreateAsync(servers, engine, $"CREATE TABLE t (id serial PRIMARY KEY); {Write}");
        move.Options = move.Options with { Verify = SwitchoverVerify.None };
        move.Limits = new() { HelloWindow = TimeSpan.FromMilliseconds(60), PollInterval = TimeSpan.FromMilliseconds(30) };
        return move;
    }

    [GeneratedRegex("[0-9a-f-]{32,36}|[0-9]+")]
    private static partial Regex IdOrNumber();

    /// <summary>Follows a run's steps, and chooses one statement between the stop and the cutover.</summary>
    private sealed class Cut(CutMoment moment, Func<string, string, bool> choose) : IOperationObserver
    {
        // Polls, and the nodes' message log, run beside the cutover at their own pace.
        private static readonly string[] Beside = ["pgcluster_switchover.log", "pg_blocking_pids", "marker WHERE", "LISTEN"];

        private readonly Lock _sync = new();
        private Func<string, string, bool> _choose = choose;
        private volatile string? _step;

        public string? Statement { get; private set; }

        public Func<Task> BeforeStop { get; set; } = () => Task.CompletedTask;

        public void Arm(Func<string, string, bool> next) => (_choose, Statement) = (next, null);

        public CutMoment? Decide(string sql)
        {
            lock (_sync)
            {
                if (_step is not { } step || Statement is not null || Beside.Any(b => sql.Contains(b, StringComparison.OrdinalIgnoreCase))
                    || !_choose(step, sql))
                {
                    return null;
                }

                Statement = $"{step}: {sql[..Math.Min(90, sql.Length)].ReplaceLineEndings(" ")}";
                return moment;
            }
        }

        public void StepStarting(PlanStep step, StepPhase phase)
        {
            if ((step.Name, phase) is ("fence", StepPhase.Run))
            {
                Task.Run(BeforeStop).GetAwaiter().GetResult();
            }

            // Statements are cut from the step "fence" through the step "flip", but not during an undo.
            var isInCutover = step.Name == "fence" || _step is not (null or "flip");
            _step = phase == StepPhase.Run && isInCutover ? step.Name : null;
        }

        public void StepFinished(StepReport step)
        {
        }
    }

    /// <summary>A client that reaches both databases through cutters. The servers reach each other directly.</summary>
    private sealed class Relays(PublishingServers servers, Move move, Cut cut) : IAsyncDisposable
    {
        private readonly StatementCutter _source = new(servers.Source.Port, cut.Decide);
        private readonly StatementCutter _target = new(servers.Target.Port, cut.Decide);

        public async Task<OperationReport> RunAsync(bool rollback)
        {
            var options = move.Options with
            {
                SourceUri = Through(_source),
                TargetUri = Through(_target),
                SourceUriForTarget = move.Options.SourceUri,
                TargetUriForSource = move.Options.TargetUri,
            };
            await using var client = SwitchoverClient.Open(options.SourceUri, options.TargetUri, move.Limits);
            if (!await client.IsDefinedAsync(Token))
            {
                await client.DefineAsync(options, Token);
            }

            var report = await (await client.PrepareAsync(new(rollback), Token)).RunAsync(cut, Token);
            await Task.WhenAll(_source.Delivered, _target.Delivered).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Poll.UntilAsync("the server has ended the cut session", async () => await move.SessionsAsync() == 0);
            return report;
        }

        public async ValueTask DisposeAsync()
        {
            await _source.DisposeAsync();
            await _target.DisposeAsync();
        }

        private string Through(StatementCutter cutter) =>
            $"postgresql://postgres@127.0.0.1:{cutter.Port}/{move.Name}?sslmode=disable&gssencmode=disable";
    }
}
