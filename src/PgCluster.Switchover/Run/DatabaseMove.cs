using System.Runtime.CompilerServices;

namespace PgCluster.Switchover;

/// <summary>
/// One switchover. Before the flip the source stays in charge whatever happens, and what was copied stays for the next try; after it the
/// target is in charge, and the rest is done as far as it can be. What the steps work with is opened when they are run.
/// </summary>
internal sealed class DatabaseMove(
    SwitchoverDefinition definition, SwitchoverLimits limits, Func<CancellationToken, Task<MoveParts>> open, TimeProvider time, string why, string actor)
    : Operation(time, limits.GuardLockTimeout, why, actor)
{
    private MoveParts? _parts;
    private IProgress<SwitchoverProgress>? _progress;
    private bool _isFlipped;
    private string _failure = "the run has failed";

    private SwitchoverOptions Options => definition.Options;

    private ISwitchoverSite Site => _parts!.Site;

    private IDataEngine Rows => _parts!.Engine;

    private ISwitchoverParticipants Nodes => _parts!.Participants;

    private IClientRoute? Route => _parts!.Route;

    private CancellationToken StopLost => Route?.StopLost ?? CancellationToken.None;

    /// <summary>Only with the whole schema: a target that gets some schemas may serve others too.</summary>
    public static bool BringsSettings(SwitchoverOptions options) => options is { CopySchema: true, Schemas.Count: 0 };

    /// <summary>Makes the plan for a move between two databases, each named as host:port/database.</summary>
    public OperationPlan Decide(string from, string to, IReadOnlyList<PreflightCheck> checks) => MakePlan(
        new OperationPlan { Kind = definition.Rollback ? "switchover rollback" : "switchover", Cluster = from, From = from, To = to, Checks = checks },
        () =>
        {
            Step("announce", "gather the nodes of the application and begin", [from], limits.HelloWindow + (4 * limits.ResetTimeout) + limits.GuardLockTimeout,
                ct => Nodes.BeginAsync(ct), undo: ("tell them that it is off", ct => Nodes.CancelAsync(_failure, ct)));
            Step("lock", "take the executor's lock and mark the source as in progress", [from], limits.GuardLockTimeout,
                ct => Site.LockAsync(ct), undo: ("mark it as idle", null), atEnd: ct => Site.UnlockAsync(ct));
            if (!definition.Rollback)
            {
                AddCopySteps(from, to);
            }

            AddSwitchSteps(from, to);
        });

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        (_parts, _progress) = (await open(cancellationToken).ConfigureAwait(false), observer as IProgress<SwitchoverProgress>);
        await using var closing = _parts.ConfigureAwait(false);
        var report = await base.RunStepsAsync(observer, cancellationToken).ConfigureAwait(false);
        return report with
        {
            NewPrimary = _isFlipped ? Plan.To : Plan.From,
            PausedSeconds = WriteStopSeconds(report.Steps),
            Error = report.Error is { } error ? error + LeftBehind(report) : null,
        };
    }

    protected override Task RecordAsync(OperationReport report) => _parts!.RecordAsync?.Invoke(report) ?? Task.CompletedTask;

    private void AddCopySteps(string from, string to)
    {
        if (Options.Stop == SwitchoverStop.Pooler)
        {
            GuardedStep("rehearse", "ask the poolers whether they could lead to the target", null, limits.GuardLockTimeout, RehearseAsync);
        }

        if (Options.CopyRoles)
        {
            WatchedStep("roles", "make the roles that the target's server lacks", to, limits.GuardLockTimeout, ct => Site.BringRolesAsync(ct));
        }

        if (Options.CopySchema)
        {
            WatchedStep("schema", "bring tables and types over", to, NoHurry, ct => Site.BringSchemaAsync(ct));
        }

        if (BringsSettings(Options))
        {
            WatchedStep("settings", "bring the settings and rights of the database over", to, limits.GuardLockTimeout, ct => Site.BringSettingsAsync(ct));
        }

        WatchedStep("track", $"keep every change from here on ({definition.Engine})", from, NoHurry, ct => Rows.TrackAsync(ct));
        WatchedStep("copy", $"copy every row, {Options.Jobs} at a time", to, NoHurry, ct => Rows.CopyAsync(new CopyProgress(Nodes, _progress), ct));
        if (Options.CopySchema)
        {
            WatchedStep("indexes", "build indexes, constraints and triggers", to, NoHurry, ct => Site.FinishSchemaAsync(ct));
        }

        WatchedStep("analyze", "gather statistics for the planner and fill materialized views", to, NoHurry, ct => Site.AnalyzeAsync(ct));
    }

    private void AddSwitchSteps(string from, string to)
    {
        var (wait, stop) = (limits.GuardLockTimeout, limits.LockTimeout + limits.IdleInTransactionTimeout);
        WatchedStep("catchup", $"apply what changed until less than {Options.MaxLag} is missing", to, NoHurry, ct => Rows.CatchUpAsync(ct));
        if (Options.Verify != SwitchoverVerify.None)
        {
            WatchedStep("verify", $"compare both sides at one moment ({Options.Verify}); writers wait for that moment only", to, NoHurry,
                ct => Site.VerifyAsync(Rows.DrainAsync, ct));
            WatchedStep("catchup", "apply what changed meanwhile", to, NoHurry, ct => Rows.CatchUpAsync(ct));
        }

        GuardedStep("pause", "let the nodes pause their applications", [from], limits.PauseTimeout,
            ct => Nodes.PauseAsync(ct), undo: ("let them go on", null));
        if (Options.Stop == SwitchoverStop.Pooler)
        {
            GuardedStep("route", "announce to the poolers where they will lead", null, wait,
                ct => Route!.PrepareAsync(ct), undo: ("withdraw it", ct => Route!.ReleaseAsync(ct)));
            GuardedStep("stop", "pause the poolers", null, stop, ct => Route!.StopAsync(ct), undo: ("resume them", null));
        }

        GuardedStep("fence", $"lock the tables against every writer{(Options.Stop == SwitchoverStop.Gate ? ", gates first" : "")}", [from], stop,
            ct => Site.FenceAsync(ct), undo: ("let them go on", ct => Site.UnfenceAsync(ct)));
        GuardedStep("drain", "apply the last changes", [to], stop, ct => Rows.DrainAsync(ct));
        GuardedStep("sequences", "set every sequence to the source's position", [to], stop, ct => Site.CopySequencesAsync(ct));
        GuardedStep("turn", Options.WayBack ? "keep from here on what changes on the target" : "end the flow", [to], stop,
            ct => Rows.TurnAsync(ct), undo: ("let it flow again", ct => Rows.TurnBackAsync(ct)));
        GuardedStep("open", "let the target take writes", [to], stop, ct => Site.OpenTargetAsync(ct), undo: ("", ct => Site.CloseTargetAsync(ct)));
        Step("flip", "flip the pointer and refuse writes on the source, in one transaction", [from], stop, FlipAsync, pointOfNoReturn: true);
        if (Options.Stop == SwitchoverStop.Pooler)
        {
            Step("repoint", "lead the poolers to the target", null, stop, Flipped(ct => Route!.SwitchAsync(ct)));
            Step("resume", "let the poolers' clients go on", null, stop, Flipped(ct => Route!.ReleaseAsync(ct)));
        }

        Step("done", "tell the nodes", [from], wait, Flipped(ct => Nodes.FinishAsync(ct)));

        // The change log's triggers go table by table, of which there may be thousands.
        Step("back", Options.WayBack ? "let the old database replicate from the new one" : "remove what the flow left behind", [from], 10 * wait,
            Flipped(ct => Rows.FlowBackAsync(ct)));
    }

    /// <summary>A step that ends when the nodes call the run off, or when writers are no longer held back.</summary>
    private void GuardedStep(string name, string text, string[]? side, TimeSpan budget, StepAction run, (string, StepAction?) undo = default) =>
        Step(name, text, side, budget, async cancellationToken =>
        {
            Nodes.Report(text, null);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource([cancellationToken, Nodes.CalledOff, StopLost, Site.FenceLost]);
            try
            {
                linked.Token.ThrowIfCancellationRequested();
                return await run(linked.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested && WhyOff() is { } why)
            {
                throw new PgClusterException(Reason.SwitchoverCalledOff, why);
            }
            catch (PgClusterException e)
            {
                Remember(e);
                throw;
            }
        }, undo);

    /// <summary>A guarded step that also ends when the schema changes.</summary>
    private void WatchedStep(string name, string text, string side, TimeSpan budget, Func<CancellationToken, Task<string>> run) =>
        GuardedStep(name, text, [side], budget, ct => Site.WatchAsync(run, ct));

    /// <summary>The cluster's lock is not kept through the copy: failovers stay possible.</summary>
    private async Task<string> RehearseAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await Route!.PrepareAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            await Route!.ReleaseAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }

    private string? WhyOff() =>
        Nodes.CalledOff.IsCancellationRequested ? Nodes.CalledOffBecause ?? "the nodes called it off"
        : StopLost.IsCancellationRequested ? "a pooler no longer holds its clients back"
        : Site.FenceLost.IsCancellationRequested ? "the session that held the tables locked was lost"
        : null;

    /// <summary>
    /// What must not be done as long as it is not known that the target is in charge. Poolers that were stopped ask the source themselves, and let their
    /// clients go on as soon as it answers.
    /// </summary>
    private StepAction Flipped(StepAction run) => cancellationToken => _isFlipped
        ? run(cancellationToken)
        : throw new PgClusterException(Reason.NeedsOperator, "left out: it is not known whether the pointer was flipped; Get-PgSwitchover says so as soon as the source answers");

    private async Task<string> FlipAsync(CancellationToken cancellationToken)
    {
        if (WhyOff() is { } why)
        {
            throw new PgClusterException(Reason.PlanStale, why);
        }

        try
        {
            var said = await Site.FlipAsync(cancellationToken).ConfigureAwait(false);
            _isFlipped = true;
            return said;
        }
        catch (PgClusterException e)
        {
            Remember(e);
            throw;
        }
    }

    /// <summary>For whoever asks for the status later. The lines after the first may quote rows.</summary>
    private void Remember(PgClusterException error) => _failure = $"the run has failed: {error.Message.Split('\n')[0]}";

    /// <summary>What a run that failed goes on keeping for the next one, at the cost of the source's disk.</summary>
    private string LeftBehind(OperationReport report) =>
        report.Outcome == OperationOutcome.RolledBack && report.Steps.Any(s => s.Name == "track" && (s.Succeeded || report.ErrorReason == Reason.SchemaChanged))
            ? $" ({(definition.Engine == SwitchoverEngine.Logical ? $"slot {RunLinks.Of(_parts!.RunId).Forward} keeps WAL" : "the change log grows")} on the source "
                + "until Start-PgSwitchover goes on or Reset-PgSwitchover removes it)"
            : "";

    private static double? WriteStopSeconds(IReadOnlyList<StepReport> steps)
    {
        var first = steps.FirstOrDefault(s => s is { Name: "stop" or "fence", Phase: StepPhase.Run });
        var last = steps.LastOrDefault(s => s is { Name: "flip" or "resume", Phase: StepPhase.Run }
            or { Name: "fence" or "route", Phase: StepPhase.Undo });
        return first is null || last is null ? null : last.StartedSeconds + last.ElapsedSeconds - first.StartedSeconds;
    }

    private sealed class CopyProgress(ISwitchoverParticipants nodes, IProgress<SwitchoverProgress>? also) : IProgress<SwitchoverProgress>
    {
        public void Report(SwitchoverProgress value)
        {
            nodes.Report($"copied {value.TablesDone} of {value.Tables} tables", value);
            also?.Report(value);
        }
    }
}

/// <summary>What the steps of a move work with. Without a cluster there is no route through poolers, and no history to record in.</summary>
internal sealed record MoveParts(
    Guid RunId, ISwitchoverSite Site, IDataEngine Engine, ISwitchoverParticipants Participants, IClientRoute? Route,
    Func<OperationReport, Task>? RecordAsync) : IAsyncDisposable
{
    public async ValueTask DisposeAsync()
    {
        await using var site = Closing(Site);
        await using var engine = Closing(Engine);
        await using var participants = Closing(Participants);
        await using var route = Closing(Route);

        static ConfiguredAsyncDisposable Closing(object? part) => (part as IAsyncDisposable ?? Stream.Null).ConfigureAwait(false);
    }
}
