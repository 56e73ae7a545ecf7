namespace PgCluster.Tests.Unit.Operations;

public sealed class OperationRunnerTests
{
    private readonly List<string> _order = [];

    [Fact]
    public async Task Steps_run_in_order_and_deferred_actions_run_last()
    {
        var result = await RunAsync(Step("a", last: "aDefer"), Step("b"));

        Assert.Equal(["a", "b", "aDefer"], _order);
        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
        Assert.Null(result.Error);
    }

    [Fact]
    public async Task A_failed_step_runs_its_deferred_action_and_its_error_is_returned()
    {
        var error = new PgClusterException(Reason.PauseTimeout, "a failed");
        var result = await RunAsync(Step("a", last: "aDefer", fails: error), Step("b"));

        Assert.Equal(["a", "aDefer"], _order);
        Assert.Same(error, result.Error);
        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
    }

    [Fact]
    public async Task Undo_runs_in_reverse_and_includes_the_step_that_failed()
    {
        var result = await RunAsync(
            Step("a", undo: "undo a", last: "end a"), Step("b", undo: "undo b"),
            Step("c", undo: "undo c", fails: new PgClusterException(Reason.StepTimeout, "no")));

        Assert.Equal(["a", "b", "c", "undo c", "undo b", "undo a", "end a"], _order);
        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
    }

    [Fact]
    public async Task A_failed_undo_does_not_stop_the_others_and_results_in_NeedsOperator()
    {
        var steps = new[]
        {
            Step("a", undo: "undo a"),
            Step("b") with { UndoAsync = _ => throw new PgClusterException(Reason.PoolerUnreachable, "undo failed") },
            Step("c", fails: new PgClusterException(Reason.StepTimeout, "no")),
        };
        var result = await RunAsync(steps);

        Assert.Equal(["a", "b", "c", "undo a"], _order);
        Assert.Equal(OperationOutcome.NeedsOperator, result.Outcome);
        Assert.Equal(Reason.StepTimeout, result.Error!.Reason);
        Assert.Contains(result.Steps, s => s is { Name: "b", Phase: StepPhase.Undo, Succeeded: false, Detail: "undo failed" });
    }

    [Fact]
    public async Task After_the_point_of_no_return_every_step_is_tried_and_nothing_is_undone()
    {
        var result = await RunAsync(
            Step("a", undo: "undo a"), Step("final", final: true), Step("c", fails: new PgClusterException(Reason.PoolerUnreachable, "no")),
            Step("d"));

        Assert.Equal(["a", "final", "c", "d"], _order);
        Assert.Equal(OperationOutcome.NeedsOperator, result.Outcome);
    }

    [Theory]
    [InlineData(Reason.StoreUnavailable)]
    [InlineData(Reason.NoQuorum)]
    [InlineData(Reason.AgentUnreachable)]
    [InlineData(Reason.PoolerUnreachable)]
    public async Task A_retryable_step_survives_an_outage_after_the_point_of_no_return(Reason silence)
    {
        var result = await RunAsync(Step("final", final: true), SilentFor(2, silence));

        Assert.Equal(["final", "try 1", "try 2", "try 3"], _order);
        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
    }

    [Fact]
    public async Task Steps_are_not_retried_before_the_point_of_no_return_or_for_other_errors()
    {
        var before = await RunAsync(SilentFor(2, Reason.AgentUnreachable), Step("final", final: true));
        Assert.Equal((OperationOutcome.RolledBack, "try 1"), (before.Outcome, Assert.Single(_order)));

        _order.Clear();
        var refused = await RunAsync(Step("final", final: true), SilentFor(2, Reason.PostgresUnavailable));
        Assert.Equal(["final", "try 1"], _order);
        Assert.Equal((OperationOutcome.NeedsOperator, Reason.PostgresUnavailable), (refused.Outcome, refused.Error!.Reason));
    }

    [Fact]
    public async Task An_outage_that_outlasts_the_step_timeout_is_reported_as_the_error()
    {
        var silent = SilentFor(int.MaxValue, Reason.AgentUnreachable);
        var result = await RunAsync(Step("final", final: true), silent with { Plan = silent.Plan with { BudgetSeconds = 0.25 } });

        Assert.Equal((OperationOutcome.NeedsOperator, Reason.AgentUnreachable), (result.Outcome, result.Error!.Reason));
        Assert.True(_order.Count > 2, string.Join(", ", _order));
    }

    [Theory]
    [InlineData(Reason.PlanStale)]
    [InlineData(Reason.AgentUnreachable)]
    public async Task A_point_of_no_return_that_was_not_passed_is_undone(Reason reason)
    {
        var refusal = new PgClusterException(reason, "refused").AsUndoSafe();
        var result = await RunAsync(Step("a", undo: "undo a"), Step("final", final: true, fails: refusal), Step("c"));

        Assert.Equal(["a", "final", "undo a"], _order);
        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
    }

    [Theory]
    [InlineData(Reason.AgentUnreachable)]
    [InlineData(Reason.PlanStale)]
    [InlineData(Reason.LockLost)]
    [InlineData(Reason.SchemaChanged)]
    public async Task A_point_of_no_return_with_an_unknown_outcome_is_not_undone(Reason reason)
    {
        var result = await RunAsync(
            Step("a", undo: "undo a"), Step("final", final: true, fails: new PgClusterException(reason, "in doubt")), Step("c"));

        Assert.Equal(["a", "final", "c"], _order);
        Assert.Equal(OperationOutcome.NeedsOperator, result.Outcome);
    }

    [Fact]
    public async Task A_later_step_cannot_reopen_the_point_of_no_return()
    {
        var refusal = new PgClusterException(Reason.LockLost, "refused").AsUndoSafe();
        var result = await RunAsync(Step("a", undo: "undo a"), Step("final", final: true), Step("c", fails: refusal));

        Assert.Equal(["a", "final", "c"], _order);
        Assert.Equal(OperationOutcome.NeedsOperator, result.Outcome);
    }

    [Theory]
    [InlineData(true, OperationOutcome.NeedsOperator)]
    [InlineData(false, OperationOutcome.RolledBack)]
    public async Task A_run_does_not_count_as_rolled_back_once_an_irreversible_step_has_begun(bool hasBegun, OperationOutcome outcome)
    {
        var lasting = Step("lasting") with { IsIrreversible = true };
        var failing = Step("b", fails: new PgClusterException(Reason.Internal, "no"));
        var result = await RunAsync([Step("a", undo: "undo a"), .. hasBegun ? [lasting, failing] : new[] { failing, lasting }]);

        Assert.Equal(("undo a", outcome), (_order[^1], result.Outcome));
    }

    [Fact]
    public async Task A_cancellation_does_not_fail_the_steps_that_only_complete_an_irreversible_one()
    {
        using var cancel = new CancellationTokenSource();
        OperationStep[] steps =
            [Step("restart", then: cancel.Cancel) with { IsIrreversible = true }, Step("resume") with { IgnoresCancellation = true }];

        var result = await new OperationRunner(TimeProvider.System, TimeSpan.FromSeconds(5)).RunAsync(steps, cancel.Token);

        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
    }

    [Fact]
    public async Task Cancellation_before_the_point_of_no_return_rolls_back()
    {
        using var cancel = new CancellationTokenSource();
        var result = await new OperationRunner(TimeProvider.System, TimeSpan.FromSeconds(5)).RunAsync(
            [Step("a", undo: "undo a", then: cancel.Cancel), Step("final", final: true)], cancel.Token);

        Assert.Equal(["a", "undo a"], _order);
        Assert.Equal(Reason.Cancelled, result.Error!.Reason);
        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
    }

    [Fact]
    public async Task Cancellation_is_ignored_from_the_point_of_no_return()
    {
        using var cancel = new CancellationTokenSource();
        var result = await new OperationRunner(TimeProvider.System, TimeSpan.FromSeconds(5)).RunAsync(
            [Step("a", undo: "undo a"), Step("final", final: true, then: cancel.Cancel), Step("c")], cancel.Token);

        Assert.Equal(["a", "final", "c"], _order);
        Assert.Equal(OperationOutcome.Succeeded, result.Outcome);
    }

    [Fact]
    public async Task The_undo_timeout_starts_with_the_undo()
    {
        // The run takes longer than the undo timeout, which must not cancel the undo.
        var budget = TimeSpan.FromMilliseconds(300);
        var slow = Step("slow") with
        {
            RunAsync = async token =>
            {
                await Task.Delay(TimeSpan.FromMilliseconds(600), token);
                return "";
            },
            UndoAsync = token =>
            {
                token.ThrowIfCancellationRequested();
                return Note("undo");
            },
        };
        OperationStep[] steps = [slow, Step("b", fails: new PgClusterException(Reason.StepTimeout, "no"))];
        var result = await new OperationRunner(TimeProvider.System, budget).RunAsync(steps, CancellationToken.None);

        Assert.Contains("undo", _order);
        Assert.Equal(OperationOutcome.RolledBack, result.Outcome);
    }

    [Fact]
    public async Task A_step_timeout_names_the_step()
    {
        var slow = new OperationStep(
            new PlanStep(1, "slow", "", "pg01", 0.05), async ct => { await Task.Delay(Timeout.Infinite, ct); return ""; });
        var result = await new OperationRunner(TimeProvider.System, TimeSpan.FromSeconds(5)).RunAsync([slow], CancellationToken.None);

        Assert.Equal(Reason.StepTimeout, result.Error!.Reason);
        Assert.Contains("slow", result.Error.Message, StringComparison.Ordinal);
        Assert.Contains("0.05 s", result.Error.Message, StringComparison.Ordinal);
    }

    private static Task<OperationResult> RunAsync(params OperationStep[] steps) =>
        new OperationRunner(TimeProvider.System, TimeSpan.FromSeconds(5)).RunAsync(steps, CancellationToken.None);

    /// <summary>
    /// A step that notes its name when it runs. Its undo notes <paramref name="undo"/>, and its deferred action <paramref name="last"/>.
    /// A final step is the point of no return.
    /// </summary>
    private OperationStep Step(
        string name, string? undo = null, string? last = null, Exception? fails = null, bool final = false, Action? then = null) =>
        new(new PlanStep(1, name, "", "", 5, PointOfNoReturn: final), _ =>
        {
            _order.Add(name);
            then?.Invoke();
            return fails is null ? Task.FromResult("") : Task.FromException<string>(fails);
        })
        {
            UndoAsync = undo is null ? null : _ => Note(undo),
            FinallyAsync = last is null ? null : _ => Note(last),
        };

    /// <summary>A retryable step whose first attempts fail with the given reason.</summary>
    private OperationStep SilentFor(int tries, Reason reason)
    {
        var tried = 0;
        return new(new PlanStep(1, "silent", "", "", 5), _ =>
        {
            _order.Add($"try {++tried}");
            return tried > tries ? Task.FromResult("") : Task.FromException<string>(new PgClusterException(reason, "silence"));
        })
        {
            IsRetried = true,
        };
    }

    private Task<string> Note(string what)
    {
        _order.Add(what);
        return Task.FromResult("");
    }
}
