using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Switchover;

/// <summary>
/// The run among the application's nodes: a participant that leads. The node says what the cluster has agreed on, the run's steps say when
/// to go on; this lets each wait for the other.
/// </summary>
internal sealed class SwitchoverLeader : ISwitchoverParticipants, ISwitchoverExecutor
{
    private readonly SwitchoverNode _node;
    private readonly SwitchoverLimits _limits;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _calledOff = new();
    private readonly CancellationTokenSource _over = new();
    private readonly TaskCompletionSource _syncing = NewSignal();
    private readonly TaskCompletionSource _synced = NewSignal();
    private readonly TaskCompletionSource _executing = NewSignal();
    private readonly TaskCompletionSource _executed = NewSignal();
    private IProgress<string>? _status;
    private Task _watching = Task.CompletedTask;

    /// <summary>Makes a leader that does nothing yet.</summary>
    /// <param name="options">The node it is; its id is the run's.</param>
    /// <param name="log">The log, in the source.</param>
    /// <param name="control">The source's row.</param>
    /// <param name="logger">Where moves and failures are logged.</param>
    public SwitchoverLeader(
        SwitchoverNodeOptions options, ISwitchoverLog log, ISwitchoverControl control, TimeProvider time, ILogger<SwitchoverNode> logger)
    {
        _limits = options.Limits;
        _time = time;
        _node = new SwitchoverNode(options, log, control, NothingToPause.Instance, this, time, logger);
    }

    public CancellationToken CalledOff => _calledOff.Token;

    public string? CancellationReason { get; private set; }

    public async Task<string> BeginAsync(CancellationToken cancellationToken)
    {
        var view = await ResetAsync(cancellationToken).ConfigureAwait(false);
        if (view.Leader != _node.Id)
        {
            throw new PgClusterException(Reason.SwitchoverNotReady, $"another client ({view.Leader}) is already running this move");
        }

        await _node.ExecuteAsync(cancellationToken).ConfigureAwait(false);
        await Task.WhenAny(_syncing.Task, Task.Delay(_limits.ResetTimeout, _time, cancellationToken)).Unwrap().ConfigureAwait(false);
        return _syncing.Task.IsCompleted
            ? $"participating application instances: {view.Nodes.Count - 1}"
            : throw new PgClusterException(Reason.StepTimeout, $"the move was announced but did not start: {_node.View.LastError}");
    }

    /// <summary>Calls off what runs, and returns when every node has agreed to begin anew.</summary>
    /// <returns>What the nodes agreed on.</returns>
    /// <exception cref="PgClusterException"><see cref="Reason.SwitchoverNotReady"/>: a node did not agree, and why.</exception>
    public async Task<SwitchoverView> ResetAsync(CancellationToken cancellationToken)
    {
        await _node.StartAsync(cancellationToken).ConfigureAwait(false);
        await _node.ResetAsync(cancellationToken).ConfigureAwait(false);
        var view = await _node.WaitUntilAsync(v => v.State is SwitchoverState.Idle or SwitchoverState.Unknown, cancellationToken)
            .ConfigureAwait(false);
        return view.State == SwitchoverState.Idle
            ? view
            : throw new PgClusterException(Reason.SwitchoverNotReady, $"could not register the application instances: {view.LastError}");
    }

    public void Report(string status, SwitchoverProgress? progress) =>
        _status?.Report(progress is null ? status : SwitchoverStatusText.Of(status, progress));

    public async Task<string> PauseAsync(CancellationToken cancellationToken)
    {
        _synced.TrySetResult();
        await _executing.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        return $"paused application instances: {_node.View.Paused.Count - 1}";
    }

    public async Task<string> FinishAsync(CancellationToken cancellationToken)
    {
        _executed.TrySetResult();
        var view = await _node.WaitUntilAsync(v => !v.IsRunning, cancellationToken).ConfigureAwait(false);
        return view.State == SwitchoverState.Done
            ? "the application instances were notified"
            : throw new PgClusterException(
                Reason.SwitchoverCalledOff,
                $"the cutover was committed, but the move was cancelled before the application instances were notified ({view.LastError}); "
                + "each instance switches to the target when it next opens a connection");
    }

    public async Task<string> CancelAsync(string why, CancellationToken cancellationToken)
    {
        await _node.CancelAsync(why, cancellationToken).ConfigureAwait(false);
        return "the application instances were notified of the cancellation";
    }

    public async Task SyncAsync(IProgress<string> status, CancellationToken cancellationToken)
    {
        _status = status;
        _watching = WatchAsync();
        _syncing.TrySetResult();
        await _synced.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    public async Task ExecAsync(IProgress<string> status, CancellationToken cancellationToken)
    {
        _status = status;
        _executing.TrySetResult();
        await _executed.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await _over.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _node.DisposeAsync().ConfigureAwait(false);
        _over.Dispose();
        _calledOff.Dispose();
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Until the run is over: the nodes may call it off while they sync, while they pause, and while they wait.</summary>
    private async Task WatchAsync()
    {
        var view = await _node.WaitUntilAsync(v => !v.IsRunning, _over.Token).ConfigureAwait(false);
        if (view.State != SwitchoverState.Done)
        {
            CancellationReason = view.LastError.Length > 0 ? $"the move was cancelled: {view.LastError}" : "the move was cancelled";
            await _calledOff.CancelAsync().ConfigureAwait(false);
        }
    }

    /// <summary>The run itself serves no application.</summary>
    private sealed class NothingToPause : IPausable
    {
        internal static NothingToPause Instance { get; } = new();

        public Task PauseAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task ResumeAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}

/// <summary>The nodes of the application and this run among them, which agree through the message log.</summary>
internal interface ISwitchoverParticipants : IAsyncDisposable
{
    /// <summary>
    /// Cancelled when the nodes have called it off: one appeared or restarted, one reported an error, an operator said cancel.
    /// </summary>
    CancellationToken CalledOff { get; }

    /// <summary>Why, once <see cref="CalledOff"/> is cancelled; null before.</summary>
    string? CancellationReason { get; }

    /// <summary>Gathers the nodes, becomes the leader and begins.</summary>
    Task<string> BeginAsync(CancellationToken cancellationToken);

    /// <summary>Says how far the run is, to whoever asks; at most once a second.</summary>
    void Report(string status, SwitchoverProgress? progress);

    /// <summary>Every node pauses its application; returns when all have.</summary>
    Task<string> PauseAsync(CancellationToken cancellationToken);

    /// <summary>Tells every node that it is over and the pointer flipped.</summary>
    Task<string> FinishAsync(CancellationToken cancellationToken);

    /// <summary>Tells every node that it is off: paused applications go on.</summary>
    /// <param name="why">For the log.</param>
    Task<string> CancelAsync(string why, CancellationToken cancellationToken);
}
