using System.Management.Automation;
using System.Reflection;

namespace PgCluster.Cmdlets;

/// <summary>
/// Base of every cmdlet. Its work runs asynchronously off the pipeline thread, and never outlives the cmdlet. Output and prompts pass
/// through a <see cref="CmdletPipeline"/>, which the pipeline thread serves until the work finishes.
/// </summary>
public abstract class AsyncPgCmdlet : PSCmdlet, IDisposable
{
    // The most parts of ParallelReads that run at once.
    private const int MostReads = 64;

    private readonly CancellationTokenSource _stop = new();

    // The reads that have been started, in the order of their output. The last one of each pipeline record is marked.
    private readonly Queue<(CmdletWork Work, bool EndsRecord)> _reads = new();

    // The first terminating error of a read. It is thrown when the other reads have written their output.
    private ErrorRecord? _failedRead;

    // Set by Fail. If the error was not terminating, PowerShell still calls the remaining methods, which must then do nothing.
    private bool _hasEnded;
    private RunspaceSessions? _runspaceSessions;

    /// <summary>Cancelled by Ctrl+C and whatever else stops the pipeline.</summary>
    protected CancellationToken StopToken => _stop.Token;

    /// <summary>The cluster of the output, unless <see cref="CmdletPipeline.Origin"/> is set.</summary>
    internal virtual ClusterOrigin? OutputOrigin => null;

    /// <summary>Null unless the cmdlet has the verb Test.</summary>
    internal TestVerdict? Verdict => field ??= this is ITestCmdlet options ? new(this, options) : null;

    /// <summary>True if this call may change something. Read it on the pipeline thread.</summary>
    internal bool IsChange =>
        !IsQuery && GetType().GetCustomAttribute<CmdletAttribute>() is { SupportsShouldProcess: true } && !Question.IsWhatIf(this);

    /// <summary>The text of the unquoted numbers in the lists and hashtables of the command.</summary>
    private protected WrittenNumbers Written => field ??= new(MyInvocation);

    /// <summary>The sessions of the cmdlet's runspace. Unlike <see cref="RunspaceSessions.Current"/>, any thread may read them.</summary>
    private protected RunspaceSessions Sessions => _runspaceSessions ?? throw new InvalidOperationException("the cmdlet has not begun");

    /// <summary>
    /// True if no command before this one can notice that a record's output comes after the next record. That holds for input from an
    /// expression, and directly from Get-PgCluster. Another command could close a session, or change a variable that a later one reads.
    /// </summary>
    private protected bool MayReadAhead =>
        MyInvocation.PipelinePosition == 1 || MyInvocation.PipelinePosition == Sessions.ListingPosition + 1;

    /// <summary>True if the current pipeline object is ignored, such as a blank row of a CSV file.</summary>
    private protected virtual bool SkipsRecord => false;

    /// <summary>True if the cmdlet neither changes a cluster nor waits for it. Only a query may select nothing.</summary>
    private protected bool IsQuery =>
        MyInvocation.MyCommand is CmdletInfo { Verb: "Get" or "Test" or "Watch" or "Show" or "Export" or "Compare" };

    /// <summary>
    /// On the pipeline thread, before <see cref="BeginAsync"/>: for what only that thread may do, such as resolving paths.
    /// </summary>
    protected virtual void PrepareBegin()
    {
    }

    /// <summary>On the pipeline thread, before each <see cref="ProcessAsync"/>.</summary>
    protected virtual void PrepareProcess()
    {
    }

    /// <summary>Once, before the first record.</summary>
    /// <param name="cancellationToken">Cancelled when the cmdlet is stopped, or the output of a query has no consumer.</param>
    protected virtual Task BeginAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>For each record.</summary>
    /// <param name="cancellationToken">Cancelled when the cmdlet is stopped, or the output of a query has no consumer.</param>
    protected virtual Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Once, after the last record.</summary>
    /// <param name="cancellationToken">Cancelled when the cmdlet is stopped, or the output of a query has no consumer.</param>
    protected virtual Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Independent parts that replace <see cref="ProcessAsync"/> for the current record; null to call that instead. They run in parallel,
    /// and with those of later records if <see cref="MayReadAhead"/>. Called on the pipeline thread.
    /// </summary>
    private protected virtual IReadOnlyList<Func<CmdletPipeline, CancellationToken, Task>>? ParallelReads() => null;

    /// <summary>Closes what the cmdlet opened, however it ended. Must not write and must not throw.</summary>
    protected virtual ValueTask CloseAsync() => ValueTask.CompletedTask;

    /// <inheritdoc/>
    protected sealed override void BeginProcessing()
    {
        Prepare(() =>
        {
            _runspaceSessions = RunspaceSessions.Current;
            RefuseNullArguments();
            RefuseConvertedNames();
            IgnoresAttribute.Warn(this);
            Verdict?.Begin();
            PrepareBegin();
        });
        Run(BeginAsync);
    }

    /// <inheritdoc/>
    protected sealed override void ProcessRecord()
    {
        if (SkipsRecord)
        {
            return;
        }

        IReadOnlyList<Func<CmdletPipeline, CancellationToken, Task>>? reads = null;
        Prepare(() =>
        {
            PrepareProcess();
            reads = ParallelReads();
        });
        if (reads is null)
        {
            FinishReads();
            Run(ProcessAsync, expectsInput: MyInvocation.ExpectingInput);
            Verdict?.EndRecord();
            return;
        }

        foreach (var (index, read) in reads.Index())
        {
            if (_reads.Count == MostReads)
            {
                FinishOldestRead();
            }

            _reads.Enqueue((new CmdletWork(this, read, _stop.Token), EndsRecord: index == reads.Count - 1));
        }

        if (!MayReadAhead)
        {
            FinishReads();
        }
    }

    /// <inheritdoc/>
    protected sealed override void EndProcessing()
    {
        FinishReads();
        Run(EndAsync);
        Verdict?.End();
    }

    /// <inheritdoc/>
    protected sealed override void StopProcessing()
    {
        try
        {
            // Not Cancel(): its callbacks would run the work's continuations on the thread that handles Ctrl+C.
            _ = _stop.CancelAsync();
        }
        catch (ObjectDisposedException)
        {
            // The cmdlet ended while it was being stopped.
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Dispose(disposing: true);
        GC.SuppressFinalize(this);
    }

    /// <summary>Closes what the cmdlet opened.</summary>
    /// <param name="disposing">True from <see cref="Dispose()"/>.</param>
    protected virtual void Dispose(bool disposing)
    {
        if (disposing)
        {
            while (_reads.TryDequeue(out var read))
            {
                read.Work.Dispose();
            }

            // Off this thread: a host's synchronization context must not be waited on by its own thread.
            Task.Run(async () => await CloseAsync()).GetAwaiter().GetResult();
            _stop.Dispose();
        }
    }

    /// <summary>
    /// Stops the cmdlet with a terminating error. PowerShell ignores -ErrorAction for those, so a read-only cmdlet honours it here. Other
    /// cmdlets do not, because the next line of a script depends on their effect.
    /// </summary>
    private void Fail(ErrorRecord error)
    {
        Verdict?.NoteError(error);
        End(error);
    }

    /// <summary>Like <see cref="Fail"/>, for an error that the verdict has counted already.</summary>
    private void End(ErrorRecord error)
    {
        _hasEnded = true;
        var isReadOnly = MyInvocation.MyCommand
            is CmdletInfo { Verb: "Get" or "Test" or "Wait" or "Watch" or "Show" or "Export" or "Disconnect" };
        var errorAction = MyInvocation.BoundParameters.GetValueOrDefault("ErrorAction");
        if (isReadOnly && errorAction is ActionPreference.SilentlyContinue or ActionPreference.Ignore)
        {
            WriteError(error.For(this));
        }
        else
        {
            ThrowTerminatingError(error.For(this));
        }
    }

    /// <summary>
    /// Refuses a null argument of a cmdlet that is not a query, unless the parameter has AllowNull. A null usually comes from a failed
    /// lookup. Treating it as an omitted parameter would change what is done, or when.
    /// </summary>
    private void RefuseNullArguments()
    {
        foreach (var (name, value) in MyInvocation.BoundParameters)
        {
            if (!IsQuery && value is null && GetType().GetProperty(name)?.IsDefined(typeof(AllowNullAttribute), inherit: true) == false)
            {
                throw new PgClusterException(Reason.InvalidArgument, $"-{name} is null") { Remedy = $"specify a value, or omit -{name}" };
            }
        }
    }

    /// <summary>
    /// Refuses a list of names in which PowerShell has read an unquoted item as a number, and so changed 007 to 7. PowerShell keeps the
    /// text of a single argument, but not that of an item in a list.
    /// </summary>
    private void RefuseConvertedNames()
    {
        foreach (var (name, value) in MyInvocation.BoundParameters)
        {
            if (value is string[] items)
            {
                Written.RefuseConvertedItems($"-{name}", items);
            }
        }
    }

    private void Prepare(Action prepare)
    {
        if (_hasEnded)
        {
            return;
        }

        try
        {
            prepare();
        }
        catch (Exception e) when (e is PgClusterException or PgCmdletException)
        {
            FinishReads();
            Fail(ErrorTable.ToRecord(e));
        }
    }

    private void FinishReads()
    {
        while (_reads.Count > 0)
        {
            FinishOldestRead();
        }

        if (_failedRead is { } failure)
        {
            _failedRead = null;
            End(failure);
        }
    }

    private void FinishOldestRead()
    {
        var (work, endsRecord) = _reads.Dequeue();
        if (Finish(work, expectsInput: false) is { } failure)
        {
            Verdict?.NoteError(failure);
            if (_failedRead is null)
            {
                _failedRead = failure;
            }
            else
            {
                WriteError(failure.For(this));
            }
        }

        if (endsRecord)
        {
            Verdict?.EndRecord();
        }
    }

    /// <param name="expectsInput">True if further pipeline input may follow.</param>
    private void Run(Func<CmdletPipeline, CancellationToken, Task> work, bool expectsInput = false)
    {
        if (_hasEnded)
        {
            return;
        }

        if (_stop.IsCancellationRequested)
        {
            throw new PipelineStoppedException();
        }

        if (Finish(new CmdletWork(this, work, _stop.Token), expectsInput) is { } failure)
        {
            Fail(failure);
        }
    }

    /// <summary>Writes the output of the work until it has ended, and disposes of it. Returns its error, or null.</summary>
    private ErrorRecord? Finish(CmdletWork work, bool expectsInput)
    {
        using var finished = work;
        var (thrown, failure) = work.Finish();

        // A later command has stopped the pipeline during a change. Its exception is rethrown below, before Fail could report anything.
        if (work.Pipeline.HasLostConsumer && !Stopping)
        {
            if (failure is not null)
            {
                work.Pipeline.WriteLateError(failure);
            }

            if (expectsInput)
            {
                work.Pipeline.WriteLateWarning(
                    $"A later command stopped the pipeline, so {MyInvocation.MyCommand.Name} skips any remaining input. "
                    + "To process all input, assign the output to a variable first.");
            }
        }

        // Rethrows PowerShell's own exception instance, by which the engine identifies the pipeline to stop.
        thrown?.Throw();
        if (_stop.IsCancellationRequested)
        {
            throw new PipelineStoppedException();
        }

        return failure;
    }
}
