using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Process;
using PgCluster.Agent.Daemons;
using PgCluster.Agent.Services;
using PgCluster.Engine.Node;
using PgCluster.Handoff;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// The in-place upgrade of a daemon. It is disabled if <c>agent.handoff_directory</c> is empty.
/// As a successor, a process calls <see cref="StartAsync"/>, <see cref="Listen"/> and <see cref="ReadyAsync"/>, and so inherits the sockets
/// and the state. As a predecessor, it runs until <see cref="Next"/> is asked, stops its work, and calls <see cref="GiveAsync"/>.
/// </summary>
internal sealed class DaemonHandoff : IApplicationState, IAsyncDisposable
{
    private static readonly TimeSpan PauseTransferTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(45);

    private readonly Lock _sync = new();
    private readonly TimeProvider _time;
    private readonly List<HandoffAttempt> _failedAttempts = [];
    private readonly List<OpenStreams> _streams = [];
    private readonly TimeSpan _drainTimeout;
    private readonly bool _rehearses;
    private readonly long _began;
    private ProcessHandoff? _handoff;
    private HandoffAttempt _attempt = new();
    private TransferredState? _inherited;
    private HandoffPeer? _successor;
    private bool _isReady;

    private DaemonHandoff(ClusterConfig config, string daemon, bool rehearses, TimeProvider time, ILogger logger)
    {
        _drainTimeout = config.Agent.DrainTimeout;
        _rehearses = rehearses;
        _time = time;
        _began = time.GetTimestamp();
        Directory = new DaemonDirectory(config);
        if (Directory.IsThere)
        {
            CreatePrivateDirectory(Directory.Of(daemon));
        }

        Record = new OwnRecord(config, daemon, Directory, time, logger);
        Orders = new DaemonOrders(Record, Directory, logger);
    }

    /// <summary>The daemons of this machine.</summary>
    public DaemonDirectory Directory { get; }

    public OwnRecord Record { get; }

    public DaemonOrders Orders { get; }

    /// <summary>True if a handoff directory is configured.</summary>
    public bool IsOn => _handoff is not null;

    /// <summary>True if a running daemon continues when this process fails to start.</summary>
    public bool ReplacesAnother => _rehearses || _handoff?.Predecessor is not null;

    /// <summary>Awaited before the daemon is asked to stop its work, so that no request is interrupted.</summary>
    public Func<CancellationToken, Task> UntilAtRest { get; set; } = _ => Task.CompletedTask;

    /// <summary>
    /// The next successor's attempt. On <see cref="HandoffAttempt.Asked"/>, the daemon stops its work and calls <see cref="GiveAsync"/>.
    /// </summary>
    public HandoffAttempt Next
    {
        get
        {
            lock (_sync)
            {
                return _attempt;
            }
        }
    }

    /// <summary>
    /// Waits until no other successor is starting, and inherits the sockets of the running process, which stays active until
    /// <see cref="ReadyAsync"/>.
    /// </summary>
    /// <param name="daemon">The daemon's name, which is also that of its directory. All successors share it.</param>
    /// <param name="rehearses">True to exit instead of becoming ready.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: the directory cannot be used. <see cref="Reason.PlanStale"/>: the running process stays.
    /// </exception>
    public static async Task<DaemonHandoff> StartAsync(
        ClusterConfig config, string daemon, bool rehearses, TimeProvider time, ILogger logger, CancellationToken cancellationToken)
    {
        if (rehearses && config.Agent.HandoffDirectory.Length == 0)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration, "an in-place upgrade cannot be tested, because agent.handoff_directory is not set");
        }

        // If root has started the daemon, the handoff directory belongs to root.
        using var root = DaemonRights.AsRoot();
        var handoff = new DaemonHandoff(config, daemon, rehearses, time, logger);
        if (!handoff.Directory.IsThere)
        {
            return handoff;
        }

        try
        {
            handoff._handoff = await ProcessHandoff.StartAsync(
                new HandoffOptions
                {
                    Directory = handoff.Directory.Of(daemon),
                    Id = string.Create(CultureInfo.InvariantCulture, $"{Environment.ProcessId}"),
                    ApplicationVersion = ProductVersion.Text,
                    State = handoff,
                    TimeProvider = time,
                    Logger = logger,
                },
                cancellationToken);
            handoff.Directory.Sweep(daemon);
            return handoff;
        }
        catch (Exception e)
        {
            handoff.Record.Fail(e.Message);
            await handoff.DisposeAsync();
            switch (e)
            {
                case HandoffException { Error: HandoffError.DirectoryUnusable } or IOException or UnauthorizedAccessException:
                    throw Unusable(handoff.Directory.Of(daemon), e);
                case HandoffException:
                    throw new PgClusterException(
                        Reason.PlanStale, $"the handoff from the running {daemon} process failed: {e.Message}",
                        e) { Target = daemon };
                default:
                    throw;
            }
        }
    }

    /// <summary>Makes sure that <see cref="Listen"/> will succeed. Unlike that, a failure does not mark the daemon as failed.</summary>
    /// <exception cref="HandoffException">It cannot listen there.</exception>
    public void Reserve(string name, IPEndPoint endPoint) => _handoff!.Descriptors.Listen($"{name} {endPoint}", endPoint).Dispose();

    /// <summary>The socket that listens at an address: the running process's, or a new one.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: it cannot listen there.</exception>
    public Socket Listen(string name, IPEndPoint endPoint)
    {
        try
        {
            var socket = _handoff!.Descriptors.Listen($"{name} {endPoint}", endPoint);
            Record.Change(d => d with { Listeners = [.. d.Listeners.Append($"{name} {endPoint}").Distinct()] });
            return socket;
        }
        catch (HandoffException e)
        {
            var cause = DescribeListenError(e);
            Record.Fail(cause);
            throw new PgClusterException(Reason.InvalidConfiguration, cause, e) { Target = endPoint.ToString() };
        }
    }

    /// <summary>The message of the error already names the address.</summary>
    internal static string DescribeListenError(HandoffException error) =>
        error.InnerException is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }
            ? $"{error.Message}; stop the process that has this port, or change the port; "
                + "a proxy and an agent on one host need different ports in poolers.keeper and nodes.agent"
            : error.Message;

    /// <summary>
    /// Runs a preparation while the predecessor is still active, so that the predecessor can continue if the preparation fails. Without a
    /// predecessor, no process renews the leases, so the preparation is skipped to start sooner. A test of the handoff always runs it.
    /// </summary>
    public async Task PrepareAsync(Func<Task> preparation)
    {
        if (_rehearses)
        {
            await preparation();
        }
        else if (!_isReady && _handoff?.Predecessor is { } predecessor)
        {
            await WaitUnlessPredecessorExitsAsync(preparation(), predecessor.ProcessId);
        }
    }

    /// <summary>
    /// Makes this process the active one, and returns when the predecessor has stopped its work. Later calls only close the streams that
    /// remain from this process's previous run.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/>: the handoff failed, and this process must exit.</exception>
    /// <exception cref="RehearsedException">The process only tested the handoff, and the test passed.</exception>
    public async Task ReadyAsync(CancellationToken cancellationToken)
    {
        await EndStreamsAsync(TimeSpan.Zero, CancellationToken.None);
        if (_isReady)
        {
            return;
        }

        if (_rehearses)
        {
            Record.Change(d => d with { State = DaemonState.Rehearsed });
            throw new RehearsedException();
        }

        try
        {
            using var root = DaemonRights.AsRoot();
            if (_handoff is not null)
            {
                await _handoff.ReadyAsync(cancellationToken);
            }

            _isReady = true;
            Orders.Listen();
            Record.Change(d => d with
            {
                State = DaemonState.Running,
                TakeoverMs = _handoff?.Predecessor is null ? null : _time.GetElapsedTime(_began).TotalMilliseconds
            });
            ServiceManager.TellReady();
        }
        catch (HandoffException e)
        {
            Record.Fail($"the handoff failed: {e.Message}");
            throw new PgClusterException(Reason.PlanStale, $"the handoff to this process failed: {e.Message}", e);
        }
    }

    /// <summary>Returns the predecessor's state once, after <see cref="ReadyAsync"/>; null without a predecessor.</summary>
    public TransferredState? TakeInherited() => Interlocked.Exchange(ref _inherited, null);

    /// <summary>
    /// Transfers the state after the daemon has stopped its work for a successor. Returns true if the successor took over. Otherwise this
    /// process has reclaimed the state and must continue.
    /// </summary>
    /// <param name="poolers">The poolers that this process controls.</param>
    /// <param name="node">The agent's state; null for other daemons.</param>
    public async Task<bool> GiveAsync(
        HandoffAttempt attempt, IReadOnlyList<ControlledPooler> poolers, NodeMemory? node, CancellationToken stop)
    {
        using (var budget = new CancellationTokenSource(PauseTransferTimeout, _time))
        {
            try
            {
                attempt.Give(new TransferredState(await ControlledPoolers.GiveAwayAsync(poolers, budget.Token), node));
            }
            catch (OperationCanceledException)
            {
                // The daemon has already stopped its work, which may be the leader's. It therefore refuses instead of waiting longer.
                attempt.Refuse("one of the daemon's poolers is being paused or resumed");
            }
        }

        using var stopping = stop.UnsafeRegister(_ => Stop(), null);
        await Task.WhenAny(attempt.CameToNothing, _handoff!.UpgradeComplete);

        // The successor has taken over only if the attempt has not failed and the handoff is now draining. The wait above also ends when
        // this process is stopped.
        if (!attempt.CameToNothing.IsCompleted && _handoff.State == HandoffState.Draining)
        {
            ServiceManager.TellFollowed(_successor!.ProcessId);
            Record.Change(d => d with { State = DaemonState.Draining, DrainEndsAt = _time.GetUtcNow() + DrainTimeout });
            return true;
        }

        ControlledPoolers.TakeBack(poolers);
        return false;
    }

    /// <summary>Takes ownership of the open streams of a server that accepts no more requests.</summary>
    public void Keep(OpenStreams streams)
    {
        lock (_sync)
        {
            _streams.Add(streams);
        }
    }

    /// <summary>
    /// The last step of a replaced daemon. Releases the sockets, and waits until the streams have finished or have been closed after
    /// <c>agent.drain_timeout</c>.
    /// </summary>
    /// <param name="now">Closes the streams immediately.</param>
    public Task EndStreamsAsync(CancellationToken now)
    {
        RemoveSockets();
        return EndStreamsAsync(DrainTimeout, now);
    }

    /// <summary>Releases the sockets, so that a connection that no process accepts is refused instead of waiting.</summary>
    public void RemoveSockets()
    {
        lock (_sync)
        {
            foreach (var socket in _handoff!.Descriptors.Items)
            {
                _handoff.Descriptors.Remove(socket.Id);
            }
        }
    }

    async ValueTask<StateSnapshot> IApplicationState.CaptureAsync(
        StateMoment moment, HandoffPeer successor, CancellationToken cancellationToken)
    {
        if (moment == StateMoment.Preview)
        {
            return TransferredState.Empty.ToSnapshot();
        }

        _successor = successor;
        await WaitUntilIdleAsync(cancellationToken);
        return (await Next.AskAsync(cancellationToken)).ToSnapshot();
    }

    private TimeSpan DrainTimeout => Orders.DrainTimeout ?? _drainTimeout;

    private void Stop()
    {
        using var root = DaemonRights.AsRoot();
        _handoff!.Stop();
    }

    private static void CreatePrivateDirectory(string directory)
    {
        try
        {
            if (OperatingSystem.IsLinux())
            {
                // The directory holds orders and sockets, so an existing one must be as private as a new one.
                const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
                var mode = System.IO.Directory.CreateDirectory(directory, Private).UnixFileMode;
                var owner = OsAccount.OwnerOf(directory);
                if (owner != 0 && owner != OsAccount.CurrentUserId)
                {
                    throw new IOException($"the directory is owned by user {owner}; run the daemon as that user, or remove the directory");
                }

                if (mode.HasFlag(UnixFileMode.OtherWrite))
                {
                    File.SetUnixFileMode(directory, Private);
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Unusable(directory, e);
        }
    }

    /// <summary>
    /// Waits for the preparation while the predecessor is running. A predecessor in another container (process ID 0) is assumed to be
    /// running.
    /// </summary>
    private async Task WaitUnlessPredecessorExitsAsync(Task preparation, int predecessorPid)
    {
        using var end = new CancellationTokenSource();
        var gone = predecessorPid == 0
            ? Task.Delay(Timeout.InfiniteTimeSpan, _time, end.Token)
            : ProcessIdentity.Find(predecessorPid)?.WaitForExitAsync(_time, end.Token) ?? Task.CompletedTask;
        if (await Task.WhenAny(preparation, gone) == preparation)
        {
            await end.CancelAsync();
            await preparation;
        }
    }

    private static PgClusterException Unusable(string directory, Exception e) =>
        new(Reason.InvalidConfiguration, $"could not use agent.handoff_directory {directory}: {e.Message}", e) { Target = directory };

    private async Task WaitUntilIdleAsync(CancellationToken cancellationToken)
    {
        using var patience = new TimeLimit(IdleTimeout, _time, cancellationToken);
        try
        {
            await UntilAtRest(patience.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new HandoffRefusedException(string.Create(
                CultureInfo.InvariantCulture,
                $"the daemon did not become idle within {IdleTimeout.TotalSeconds:0} s: a request, a job or a recovery is still running, "
                    + $"or the node is the leader and etcd is not responding; try again later, or cancel a job with Stop-PgClusterJob"));
        }
    }

    ValueTask IApplicationState.ResumeAsync()
    {
        HandoffAttempt failed;
        lock (_sync)
        {
            failed = _attempt;
            _attempt = new HandoffAttempt();
            _failedAttempts.Add(failed);
        }

        failed.End();
        return ValueTask.CompletedTask;
    }

    ValueTask IApplicationState.AdoptAsync(
        StateSnapshot? snapshot, StateMoment moment, HandoffPeer owner, CancellationToken cancellationToken)
    {
        var state = TransferredState.Read(snapshot, owner.ApplicationVersion);
        if (moment == StateMoment.Final)
        {
            _inherited = state;
        }

        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await EndStreamsAsync(TimeSpan.Zero, CancellationToken.None);
        Orders.Dispose();
        if (_handoff is { } handoff)
        {
            using var root = DaemonRights.AsRoot();
            await handoff.DisposeAsync();
        }

        Record.Dispose();

        // Disposed last, because their tokens are in use up to this point.
        _failedAttempts.ForEach(attempt => attempt.Dispose());
        _attempt.Dispose();
    }

    private async Task EndStreamsAsync(TimeSpan timeout, CancellationToken now)
    {
        OpenStreams[] streams;
        lock (_sync)
        {
            streams = [.. _streams];
            _streams.Clear();
        }

        await Task.WhenAll(streams.Select(one => one.EndAsync(timeout, now)));
    }
}
