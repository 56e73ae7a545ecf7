using System.Collections.Concurrent;
using System.Management.Automation;
using System.Runtime.ExceptionServices;

namespace PgCluster.Cmdlets;

/// <summary>
/// Gives a cmdlet's work access to PowerShell from any thread. Only the pipeline thread touches the cmdlet, and it processes this queue in
/// order until the work finishes.
/// </summary>
/// <remarks>
/// The consumer is the command that reads this cmdlet's output. It can stop the pipeline, as Select-Object -First does, and is then said to
/// be lost. That cancels a query. A change that has begun continues without its output, and no further change begins. Ctrl+C cancels both.
/// </remarks>
public sealed class CmdletPipeline : IDisposable
{
    /// <summary>
    /// The number of objects and errors that can be queued for a slow consumer. Writing another object or error then waits. Warnings,
    /// verbose and debug messages, progress and prompts do not count towards this limit.
    /// </summary>
    public const int Capacity = 64;

    private const int StopCheckMilliseconds = 100;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(200);

    // A connection outlives the cmdlets that use it, so its log goes to the cmdlet that is calling it.
    private static readonly AsyncLocal<CmdletPipeline?> Ambient = new();

    private readonly AsyncPgCmdlet _cmdlet;
    private readonly AsyncLocal<ClusterOrigin?> _origin = new();
    private readonly CancellationTokenSource _cancel;
    private readonly CancellationToken _token;
    private readonly BlockingCollection<Item> _queue = [];
    private readonly SemaphoreSlim _slots = new(Capacity);
    private readonly Lock _gate = new();

    // Both are keyed by activity id. _progress has the latest records that are not shown yet, and is protected by _gate. _shown has the
    // bars on the screen, which must be completed at the end, and is used only by the pipeline thread.
    private readonly Dictionary<int, ProgressRecord> _progress = [];
    private readonly Dictionary<int, ProgressRecord> _shown = [];
    private readonly TimeProvider _time = TimeProvider.System;
    private readonly bool _isChange;
    private readonly bool _stopsOnWarning;

    // The exception with which a later command stopped the pipeline of a change. It is rethrown when the work has finished.
    private volatile ExceptionDispatchInfo? _consumerStop;
    private long _lastProgress;
    private bool _anyProgress;
    private volatile bool _completed;

    internal CmdletPipeline(AsyncPgCmdlet cmdlet, CancellationTokenSource cancel)
    {
        _cmdlet = cmdlet;
        _cancel = cancel;
        _token = cancel.Token;
        _isChange = cmdlet.IsChange;
        _stopsOnWarning = _isChange && Question.StopsOnWarning(cmdlet);
    }

    /// <summary>The pipeline of the calling cmdlet; null outside a cmdlet.</summary>
    internal static CmdletPipeline? Current
    {
        get => Ambient.Value;
        set => Ambient.Value = value;
    }

    /// <summary>The cluster of what the calling method writes. Set it to write the results of several clusters at the end.</summary>
    internal ClusterOrigin? Origin
    {
        get => _origin.Value ?? _cmdlet.OutputOrigin;
        set => _origin.Value = value;
    }

    /// <summary>True if a later command has stopped the pipeline of a change.</summary>
    internal bool HasLostConsumer => _consumerStop is not null;

    /// <summary>
    /// Writes an object, and waits while <see cref="Capacity"/> objects and errors are queued. Discards it if the cmdlet has finished or
    /// has lost its consumer.
    /// </summary>
    /// <exception cref="OperationCanceledException">The cmdlet was stopped.</exception>
    public Task WriteAsync(object value) => WriteFromAsync(Origin, value);

    /// <summary>Writes an object that belongs to the given cluster.</summary>
    internal Task WriteFromAsync(ClusterOrigin? origin, object value) => WriteBoundedAsync(cmdlet =>
    {
        if (HasLostConsumer)
        {
            return;
        }

        ObjectOrigins.Mark(value, origin);
        if (ObjectOrigins.Unwrap(value) is OperationReport)
        {
            // A bar that is still shown would be drawn again for each line of the report.
            CompleteProgress(cmdlet);
        }

        Offer(() => cmdlet.WriteObject(value, enumerateCollection: false));
    });

    /// <summary>Writes a non-terminating error; waits as <see cref="WriteAsync"/> does.</summary>
    /// <exception cref="OperationCanceledException">The cmdlet was stopped.</exception>
    public Task WriteErrorAsync(ErrorRecord error) => WriteBoundedAsync(cmdlet =>
    {
        cmdlet.Verdict?.NoteError(error);
        if (HasLostConsumer)
        {
            WriteLateError(error);
        }
        else
        {
            cmdlet.WriteError(error.For(cmdlet));
        }
    });

    /// <summary>Writes to the verbose stream.</summary>
    public void Verbose(string text) => Post(cmdlet => Offer(() => cmdlet.WriteVerbose(VisibleText.Of(text))));

    /// <summary>Writes to the debug stream.</summary>
    public void Debug(string text) => Post(cmdlet => Offer(() => cmdlet.WriteDebug(VisibleText.Of(text))));

    /// <summary>Writes to the warning stream.</summary>
    public void Warning(string text) => Post(cmdlet =>
    {
        // With -WarningAction Stop, the exception of WriteWarning must cancel the work. Offer would mistake it for a lost consumer, and let
        // the change continue.
        if (_stopsOnWarning && !HasLostConsumer)
        {
            cmdlet.WriteWarning(VisibleText.Of(text));
        }
        else if (!Offer(() => cmdlet.WriteWarning(VisibleText.Of(text))))
        {
            cmdlet.Host?.UI?.WriteWarningLine(VisibleText.Of(text));
        }
    });

    /// <summary>Writes a warning. While the cmdlet is stopping, its streams are closed, so the warning goes to the host.</summary>
    public void Announce(string text) => Enqueue(new Item(
        cmdlet =>
        {
            try
            {
                if (!_token.IsCancellationRequested)
                {
                    cmdlet.WriteWarning(VisibleText.Of(text));
                    return;
                }
            }
            catch (PipelineStoppedException)
            {
                // The cmdlet has just been stopped, so write to the host.
            }

            cmdlet.Host?.UI?.WriteWarningLine(VisibleText.Of(text));
        },
        Refuse: null,
        Always: true));

    /// <summary>
    /// Shows progress: the latest of each activity, five times a second at most. Its completion is written by the pipeline.
    /// </summary>
    public void Progress(ProgressRecord record)
    {
        lock (_gate)
        {
            // Copied, because the caller may change the record before it is shown.
            _progress[record.ActivityId] = new ProgressRecord(
                record.ActivityId, VisibleText.Of(record.Activity), VisibleText.Of(record.StatusDescription))
            {
                CurrentOperation = record.CurrentOperation is { } current ? VisibleText.Of(current) : null,
                ParentActivityId = record.ParentActivityId,
                PercentComplete = record.PercentComplete,
                SecondsRemaining = record.SecondsRemaining,
                RecordType = record.RecordType,
            };
        }

        // An empty item wakes the pipeline thread, which shows pending progress after each item.
        Post(static _ => { });
    }

    /// <summary>Runs a function on the pipeline thread, and returns its result.</summary>
    /// <exception cref="OperationCanceledException">The cmdlet has finished, or was stopped before or during the call.</exception>
    public Task<T> AskAsync<T>(Func<PSCmdlet, T> question)
    {
        // Without this option the work would continue inside SetResult, on the pipeline thread.
        var reply = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        var queued = Enqueue(new Item(
            cmdlet => reply.TrySetResult(question(cmdlet)),
            () => reply.TrySetCanceled(_token.IsCancellationRequested ? _token : new CancellationToken(canceled: true)),
            Always: false));
        if (!queued)
        {
            reply.TrySetCanceled(new CancellationToken(canceled: true));
        }

        return reply.Task;
    }

    /// <summary>Runs a user's script on the pipeline thread, with <paramref name="session"/> as the default session.</summary>
    internal Task<T> RunScriptAsync<T>(PgClusterSession? session, Func<PSCmdlet, T> script) =>
        AskAsync(cmdlet => session is null ? script(cmdlet) : RunspaceSessions.Current.WithDefault(session, () => script(cmdlet)));

    /// <summary>Calls ShouldProcess, and also returns whether -WhatIf applied.</summary>
    /// <param name="description">What -WhatIf prints.</param>
    /// <param name="warning">What -Confirm asks.</param>
    /// <param name="caption">The question's title.</param>
    /// <exception cref="PgCmdletException">The host cannot prompt.</exception>
    public Task<(bool Yes, bool WhatIf)> ShouldProcessAsync(string description, string warning, string caption) =>
        ShouldProcessAsync(description, warning, caption, isSevere: false);

    /// <summary>
    /// ShouldProcess for a cmdlet whose impact depends on its plan. A severe change is confirmed as with ConfirmImpact.High, unless
    /// -Confirm was given or confirmation is turned off.
    /// </summary>
    /// <param name="description">What -WhatIf prints.</param>
    /// <param name="warning">The confirmation question.</param>
    /// <param name="caption">The question's title.</param>
    /// <param name="isSevere">True for an irreversible change.</param>
    /// <exception cref="PgCmdletException">The host cannot prompt.</exception>
    public async Task<(bool Yes, bool WhatIf)> ShouldProcessAsync(string description, string warning, string caption, bool isSevere)
    {
        description = VisibleText.Of(description);
        warning = VisibleText.Of(warning);

        // The answer is null if a prompt is needed and the host cannot show one.
        var answer = await AskAsync<(bool Yes, bool WhatIf)?>(cmdlet =>
        {
            if (!MayBegin(description))
            {
                return (false, false);
            }

            if (Question.CannotPrompt(cmdlet, isSevere))
            {
                return null;
            }

            bool yes;
            ShouldProcessReason reason;
            try
            {
                yes = cmdlet.ShouldProcess(description, warning, caption, out reason);
            }
            catch (Exception e) when (e is PipelineStoppedException or FlowControlException && _isChange && !cmdlet.Stopping)
            {
                // ShouldProcess writes to the verbose stream, which a later command may read.
                _consumerStop ??= ExceptionDispatchInfo.Capture(e);

                // The consumer is lost now, so MayBegin warns and returns false.
                return (MayBegin(description), false);
            }

            // With $ConfirmPreference High, ShouldProcess has not prompted for a cmdlet whose declared impact is lower. A severe change
            // then prompts here instead.
            var asksNow = isSevere && !cmdlet.MyInvocation.BoundParameters.ContainsKey("Confirm")
                && Question.PreferenceOf(cmdlet) == ConfirmImpact.High;
            var isConfirmed = yes && (!asksNow || cmdlet.ShouldContinue(warning, caption));
            var isWhatIf = (reason & ShouldProcessReason.WhatIf) != 0;
            return (isConfirmed, isWhatIf);
        });
        return answer ?? throw ErrorTable.Own(
            ErrorTable.NobodyToAsk,
            $"{description}: confirmation is required, but the session is not interactive; use -Confirm:$false to skip the prompt");
    }

    /// <summary>
    /// After ShouldProcess, confirms a change that disrupts clients but loses no data, such as a planned failover. An unattended session
    /// continues, so that a scheduled script needs no -Confirm:$false.
    /// </summary>
    public Task<bool> ConfirmDisruptionAsync(string question) =>
        AskAsync(cmdlet => Question.AskIfAttended(cmdlet, VisibleText.Of(question)));

    /// <summary>ShouldContinue: a question that -Confirm:$false does not answer.</summary>
    public Task<bool> ShouldContinueAsync(string query, string caption) =>
        AskAsync(cmdlet => cmdlet.ShouldContinue(VisibleText.Of(query), caption));

    /// <inheritdoc/>
    public void Dispose() => _queue.Dispose();

    /// <summary>Completes when the pipeline thread serves this queue, which is after it has finished all earlier work.</summary>
    internal Task WaitForTurnAsync() => AskAsync(static _ => true);

    /// <summary>For the next part of a confirmed change. Returns false, with a warning, if the consumer is lost.</summary>
    internal Task<bool> MayBeginAsync(string change) => AskAsync(_ => MayBegin(change));

    /// <summary>Writes an error after the consumer is lost. Call it on the pipeline thread.</summary>
    internal void WriteLateError(ErrorRecord error)
    {
        // PowerShell keeps only the first reason to stop a pipeline, so -ErrorAction Stop would discard this error.
        if (!Offer(() => _cmdlet.WriteError(error.For(_cmdlet))))
        {
            WriteLateWarning($"{_cmdlet.MyInvocation.MyCommand.Name} failed after a later command stopped the pipeline: {error}");
        }
    }

    /// <summary>Writes a warning after the consumer is lost. Call it on the pipeline thread.</summary>
    internal void WriteLateWarning(string text)
    {
        if (!Offer(() => _cmdlet.WriteWarning(VisibleText.Of(text))))
        {
            _cmdlet.Host?.UI?.WriteWarningLine(VisibleText.Of(text));
        }
    }

    /// <summary>Marks the work as finished. Later writes are discarded, and later prompts are refused.</summary>
    internal void Complete()
    {
        lock (_gate)
        {
            _completed = true;
            _queue.CompleteAdding();
        }

        // Releases abandoned writers, which would otherwise wait for a slot forever.
        _slots.Release(int.MaxValue / 2);
    }

    /// <summary>
    /// Serves the queue on the pipeline thread until the work has finished. PowerShell may throw at a write: for -ErrorAction Stop, for a
    /// later command that stops the pipeline, or for Ctrl+C. That exception is returned after the work has finished or has been cancelled,
    /// and the caller must rethrow it.
    /// </summary>
    internal ExceptionDispatchInfo? Pump()
    {
        ExceptionDispatchInfo? thrown = null;
        while (true)
        {
            // After the consumer is lost, the loop wakes regularly to poll for Ctrl+C. Otherwise it wakes when progress is due.
            var waitMilliseconds = HasLostConsumer ? StopCheckMilliseconds : ProgressDue();
            if (_queue.TryTake(out var item, waitMilliseconds))
            {
                Serve(item, ref thrown);
            }
            else if (_queue.IsCompleted)
            {
                break;
            }

            // PowerShell does not call StopProcessing in a pipeline that a consumer has already stopped.
            if (HasLostConsumer && _cmdlet.Stopping)
            {
                _ = _cancel.CancelAsync();
            }

            ShowProgress(ref thrown);
        }

        // Even after an error, because an uncompleted progress bar stays on the screen.
        Try(CompleteProgress, ref thrown);
        return _consumerStop ?? thrown;
    }

    /// <summary>Like <see cref="Pump"/> for cancelled work, but writes nothing.</summary>
    internal void Discard()
    {
        foreach (var item in _queue.GetConsumingEnumerable())
        {
            item.Refuse?.Invoke();
        }
    }

    private bool MayBegin(string change)
    {
        if (HasLostConsumer)
        {
            WriteLateWarning($"Skipped, because a later command stopped the pipeline: {change}");
        }

        return !HasLostConsumer;
    }

    /// <summary>
    /// Writes to a stream that a later command may read. That command runs inside the write, and stops the pipeline by throwing. For a
    /// change, the exception marks the consumer as lost, and the result is false. For a query, or after Ctrl+C, it passes to the caller.
    /// </summary>
    private bool Offer(Action write)
    {
        try
        {
            write();
            return true;
        }
        catch (Exception e) when (_isChange && !_cmdlet.Stopping)
        {
            _consumerStop ??= ExceptionDispatchInfo.Capture(e);
            return false;
        }
    }

    /// <summary>Runs an item, or refuses it if PowerShell has thrown at this item or at an earlier one.</summary>
    private void Serve(Item item, ref ExceptionDispatchInfo? thrown)
    {
        if (thrown is not null && !item.Always)
        {
            item.Refuse?.Invoke();
            return;
        }

        Try(item.Run, ref thrown);
        if (thrown is not null)
        {
            item.Refuse?.Invoke();
        }
    }

    private void Try(Action<AsyncPgCmdlet> action, ref ExceptionDispatchInfo? thrown)
    {
        try
        {
            action(_cmdlet);
        }
#pragma warning disable CA1031 // It is thrown again, the same, as soon as the work has ended.
        catch (Exception e)
#pragma warning restore CA1031
        {
            thrown ??= ExceptionDispatchInfo.Capture(e);
            _ = _cancel.CancelAsync();
        }
    }

    private async Task WriteBoundedAsync(Action<AsyncPgCmdlet> write)
    {
        if (_completed)
        {
            return;
        }

        await _slots.WaitAsync(_token);
        Enqueue(new Item(
            cmdlet =>
            {
                write(cmdlet);
                _slots.Release();
            },
            Refuse: null,
            Always: false));
    }

    private void Post(Action<AsyncPgCmdlet> write) => Enqueue(new Item(write, Refuse: null, Always: false));

    private bool Enqueue(Item item)
    {
        lock (_gate)
        {
            if (_completed)
            {
                return false;
            }

            _queue.Add(item);
            return true;
        }
    }

    /// <summary>Milliseconds until the next progress update is due; -1 if none is pending.</summary>
    private int ProgressDue()
    {
        lock (_gate)
        {
            if (_progress.Count == 0)
            {
                return Timeout.Infinite;
            }

            return _anyProgress
                ? (int)Math.Max(0, Math.Ceiling((ProgressInterval - _time.GetElapsedTime(_lastProgress)).TotalMilliseconds))
                : 0;
        }
    }

    private void ShowProgress(ref ExceptionDispatchInfo? thrown)
    {
        if (ProgressDue() != 0)
        {
            return;
        }

        ProgressRecord[] due;
        lock (_gate)
        {
            due = [.. _progress.Values];
            _progress.Clear();
        }

        _lastProgress = _time.GetTimestamp();
        _anyProgress = true;
        foreach (var record in due)
        {
            if (thrown is null)
            {
                _shown[record.ActivityId] = record;
                Try(cmdlet => cmdlet.WriteProgress(record), ref thrown);
            }
        }
    }

    private void CompleteProgress(AsyncPgCmdlet cmdlet)
    {
        lock (_gate)
        {
            _progress.Clear();
        }

        foreach (var record in _shown.Values.Where(r => r.RecordType != ProgressRecordType.Completed))
        {
            // A new record, because a collector may still hold the previous one.
            cmdlet.WriteProgress(new ProgressRecord(
                record.ActivityId, record.Activity, record.StatusDescription) { RecordType = ProgressRecordType.Completed });
        }

        _shown.Clear();
    }

    /// <summary>An action that is queued for the pipeline thread.</summary>
    /// <param name="Run">The action.</param>
    /// <param name="Refuse">Called if the action is skipped or throws, to release a caller that waits for its result.</param>
    /// <param name="Always">True to run the action even after PowerShell has thrown at an earlier one.</param>
    private readonly record struct Item(Action<AsyncPgCmdlet> Run, Action? Refuse, bool Always);
}
