using PgCluster.Engine.Switchover;
using PgCluster.Switchover;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class SwitchoverRunTests : IAsyncDisposable
{
    private static readonly SwitchoverOptions _options = new() { SourceUri = "postgresql://old/shop", TargetUri = "postgresql://new/shop" };

    private readonly FakeRun _fake = new();

    public ValueTask DisposeAsync() => _fake.DisposeAsync();

    [Fact]
    public async Task A_run_calls_everything_in_the_order_of_its_plan()
    {
        OperationReport result = await RunAsync(Plan(_options with { CopySchema = true }));

        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
        Assert.Equal(
            "begin lock prepare release schema settings track copy indexes analyze compare objects guard catchup verify quiet catchup "
                + "pause prepare stop fence drain objects sequences turn open flip switch release finish seal back unlock",
            string.Join(' ', _fake.Calls));
    }

    [Fact]
    public async Task A_rollback_copies_nothing()
    {
        var plan = Plan(_options with { Stop = SwitchoverStop.ReadOnly, Verify = SwitchoverVerify.None }, rollback: true);

        OperationReport result = await RunAsync(plan);

        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
        Assert.Equal(
            "begin lock objects guard catchup quiet catchup pause fence drain objects sequences turn open flip finish seal back unlock",
            string.Join(' ', _fake.Calls));
    }

    [Fact]
    public void A_plan_with_a_failed_check_has_no_steps()
    {
        var plan = Plan(_options, rollback: false, new PreflightCheck("SameDatabase", CheckStatus.Failed, "it is")).Plan;

        Assert.Empty(plan.Steps);
    }

    [Theory]
    [InlineData("drain", "unfence release cancel unquiet")]
    [InlineData("open", "close unfence release cancel close turnback unquiet")]
    [InlineData("copy", "cancel")]
    [InlineData("prepare", "release cancel")]
    public async Task A_failure_before_the_cutover_rolls_back_to_the_source(string call, string undone)
    {
        _fake.Fail(call, new PgClusterException(Reason.PostgresUnavailable, "gone"));

        OperationReport result = await RunAsync(Plan(_options));

        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
        Assert.Equal(undone, string.Join(' ', _fake.Calls.SkipWhile(c => c != call).Skip(1).Where(c => c != "unlock")));
        Assert.DoesNotContain("flip", _fake.Calls);
    }

    [Fact]
    public async Task A_cutover_that_certainly_failed_is_rolled_back()
    {
        _fake.Fail("flip", new PgClusterException(Reason.PlanStale, "it was reset").AsUndoSafe());

        OperationReport result = await RunAsync(Plan(_options));

        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
        Assert.DoesNotContain("switch", _fake.Calls);
        Assert.Contains("close", _fake.Calls);
    }

    [Fact]
    public async Task A_cutover_with_an_unknown_outcome_only_unlocks_and_needs_an_operator()
    {
        _fake.Fail("flip", new PgClusterException(Reason.PostgresUnavailable, "the source does not answer"));

        OperationReport result = await RunAsync(Plan(_options));

        Assert.Equal((OperationOutcome.NeedsOperator, null), (result.Outcome, result.NewPrimary));
        Assert.Equal("flip unlock", string.Join(' ', _fake.Calls.SkipWhile(c => c != "flip")));
    }

    [Theory]
    [InlineData("nodes", "one restarted")]
    [InlineData("poolers", "a pooler is no longer paused")]
    [InlineData("fence", "the session that held the table locks was lost")]
    public async Task Losing_a_pause_or_the_fence_before_the_cutover_cancels_the_move(string who, string why)
    {
        _fake.LetGo("sequences", who);

        OperationReport result = await RunAsync(Plan(_options));

        Assert.Equal((OperationOutcome.RolledBack, Reason.SwitchoverCalledOff), (result.Outcome, result.ErrorReason));
        Assert.Contains(why, result.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("flip", _fake.Calls);
    }

    [Fact]
    public async Task Participants_cannot_stop_a_run_after_the_cutover()
    {
        _fake.LetGo("flip", "nodes");

        OperationReport result = await RunAsync(Plan(_options));

        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical, false, "shop", true)]
    [InlineData(SwitchoverEngine.Changelog, false, "shop", false)]
    [InlineData(SwitchoverEngine.Logical, true, "shop", false)]
    [InlineData(SwitchoverEngine.Logical, false, "bank", false)]
    public void Only_a_run_with_the_same_tables_engine_and_direction_is_resumed(
        SwitchoverEngine engine, bool rollback, string schema, bool expected)
    {
        var before = new SwitchoverDefinition(_options with { Schemas = [schema], Jobs = 7 }, engine, rollback);

        Assert.Equal(expected, new SwitchoverDefinition(_options with { Schemas = ["shop"] }, SwitchoverEngine.Logical)
            .CanResumeFrom(SwitchoverDefinition.FromJson(before.ToJson())));
    }

    [Fact]
    public void A_status_round_trips_with_its_text_and_progress()
    {
        var progress = new SwitchoverProgress(3, 1, 50, 5, 5_000, 500, 1.5, 13.5, "public.t");

        Assert.Equal(("copied", progress), SwitchoverStatusText.Parse(SwitchoverStatusText.Of("copied", progress)));
        Assert.Equal(("plain", null), SwitchoverStatusText.Parse("plain"));
        Assert.Equal(("broken\t{", null), SwitchoverStatusText.Parse("broken\t{"));
    }

    private static Task<OperationReport> RunAsync(DatabaseMove move) => move.RunAsync(null, TestContext.Current.CancellationToken);

    private DatabaseMove Plan(SwitchoverOptions options, bool rollback = false, params PreflightCheck[] checks)
    {
        var parts = Task.FromResult(new MoveParts(Guid.Empty, _fake, _fake, _fake, _fake, null));
        var move = new DatabaseMove(
            new(options, SwitchoverEngine.Logical, rollback), new SwitchoverLimits(), _ => parts, TimeProvider.System, "", "");
        move.Decide("old", "new", checks);
        return move;
    }
}
