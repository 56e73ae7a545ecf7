namespace PgCluster.Tests.Simulation.Runtime;

/// <summary>A service in whichever process listens on a host at the moment.</summary>
/// <param name="Find">Null when no process listens.</param>
/// <param name="Unreachable">The reason of a call that gets no answer.</param>
internal sealed record Endpoint(Host Host, Func<(SimulatedProcess Process, object Service)?> Find, Reason Unreachable);

/// <summary>
/// One call as gRPC makes it. The callee's token is cancelled when the caller gives up or dies. A call fails at once when no process
/// listens or the callee dies, and after a timeout when the network or the host is gone; it may have been carried out then.
/// </summary>
internal sealed class RemoteCall<T>(SimulatedProcess caller, Endpoint to, Func<object, CancellationToken, Task<T>> invoke)
{
    private readonly TaskCompletionSource<T> _answer = new();
    private readonly CancellationTokenSource _abandoned = new();
    private CancellationTokenRegistration _cancellation;
    private CancellationTokenRegistration _callerExit;
    private SimulatedProcess? _callee;
    private bool _isAbandoned;

    /// <summary>The time after which the HTTP/2 pings of GrpcListener detect a caller that has lost power.</summary>
    private static TimeSpan KeepAliveTimeout => Seconds(40);

    private World World => caller.World;

    public Task<T> Start(CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return Task.FromCanceled<T>(cancellationToken);
        }

        _callerExit = caller.Exited.UnsafeRegister(_ => Abandon(), null);
        _cancellation = cancellationToken.UnsafeRegister(_ => caller.Post(() => GiveUp(a => a.TrySetCanceled(cancellationToken))), null);
        var isBlocked = World.Network.IsBlocked(caller.Host, to.Host);
        var connects = !isBlocked && World.Network.Connects(caller.Host, to.Host);
        if (!connects)
        {
            TimeOut();
        }

        // On a connection that was open before the partition, the request arrives after it.
        if (connects || (!isBlocked && to.Host.IsOn && World.Dice.Chance(0.5)))
        {
            World.Network.Send(caller.Host, to.Host, Arrive);
        }

        return _answer.Task;
    }

    private void Arrive()
    {
        if (to.Find() is var (process, service))
        {
            _callee = process;
            var exit = process.Exited.UnsafeRegister(_ => Reply(Task.FromException<T>(NoAnswer("the connection was reset"))), null);
            process.Run(() => _ = ServeAsync(service, exit));
        }
        else
        {
            Reply(Task.FromException<T>(NoAnswer("connection refused")));
        }
    }

    private async Task ServeAsync(object service, CancellationTokenRegistration exit)
    {
        if (_isAbandoned)
        {
            _callee!.Post(Ms(0.1), _abandoned.Cancel);
        }

        _callee!.OpenCalls++;
        var result = InvokeAsync(service);
        await ((Task)result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _callee.OpenCalls--;
        exit.Unregister();
        if (result.Exception?.InnerException is { } error and not PgClusterException)
        {
            World.Fail($"unexpected exception in a call to {_callee.Name}: {error}");
        }

        Reply(result.IsCanceled ? Task.FromException<T>(NoAnswer("the callee has cancelled the call")) : result);
    }

    private async Task<T> InvokeAsync(object service) => await invoke(service, _abandoned.Token);

    private void Reply(Task<T> result)
    {
        if (!to.Host.IsOn || !World.Network.Connects(to.Host, caller.Host) || World.Dice.Chance(caller.Host.AnswerLoss))
        {
            TimeOut();
        }
        else
        {
            World.Network.Send(to.Host, caller, () => End(a => a.TrySetFromTask(result)));
        }
    }

    private void TimeOut() =>
        caller.Post(World.Dice.Spread(Seconds(2), Seconds(20)), () => GiveUp(a => a.TrySetException(NoAnswer("timeout"))));

    private void GiveUp(Action<TaskCompletionSource<T>> complete)
    {
        if (!_answer.Task.IsCompleted)
        {
            Abandon();
            End(complete);
        }
    }

    private void Abandon()
    {
        if (caller.Host.IsOn)
        {
            World.Network.Send(caller.Host, to.Host, CancelCallee);
        }
        else
        {
            World.Outside.Post(KeepAliveTimeout, CancelCallee);
        }
    }

    private void CancelCallee()
    {
        _isAbandoned = true;
        _callee?.Run(_abandoned.Cancel);
    }

    private void End(Action<TaskCompletionSource<T>> complete)
    {
        _cancellation.Unregister();
        _callerExit.Unregister();
        complete(_answer);
    }

    private PgClusterException NoAnswer(string why) => new(to.Unreachable, $"{to.Host.Name} does not answer: {why}");
}
