using System.Runtime.CompilerServices;

namespace PgCluster.Tests.Simulation.Runtime;

/// <summary>
/// A process on a host. Code in it continues only through its events: timers, and answers from its ports. The events of a frozen process
/// wait, and those of a killed one are dropped, so a fault can stop the real agent at any <c>await</c>.
/// </summary>
internal sealed class SimulatedProcess
{
    private readonly CancellationTokenSource _exit = new();
    private readonly Queue<Action> _waiting = new();
    private int _freezes;

    public SimulatedProcess(Host host, string program)
    {
        (Host, Name) = (host, $"{host.Name} {program}");
        Clock = new ProcessClock(this);
    }

    public Host Host { get; }

    public string Name { get; }

    public TimeProvider Clock { get; }

    public World World => Host.World;

    public bool IsAlive { get; private set; } = true;

    /// <summary>The longest time by which its timers fire late.</summary>
    public TimeSpan Lateness { get; set; } = Ms(1);

    /// <summary>The number of remote calls that it is serving.</summary>
    public int OpenCalls { get; set; }

    public bool IsFrozen => _freezes > 0 || Host.IsFrozen;

    public bool IsRunning => IsAlive && !IsFrozen;

    /// <summary>Cancelled when the process ends.</summary>
    public CancellationToken Exited => _exit.Token;

    public void Post(Action action) => Post(TimeSpan.Zero, action);

    /// <param name="delay">In true time.</param>
    public void Post(TimeSpan delay, Action action) => World.Scheduler.Add(delay, this, action);

    /// <summary>Awaits a span of true time. Nothing cancels it.</summary>
    public Wait After(TimeSpan delay) => new(this, delay);

    /// <summary>Runs a loop of this process. The run fails if the loop ever ends.</summary>
    public void Serve(Func<Task> loop) => Post(async () =>
    {
        var running = Task.Run(loop);
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        World.Fail($"a loop of {Name} has ended: {running.Exception?.InnerException}");
    });

    /// <summary>Runs work in this process for the scenario. Returns false if the process ends first.</summary>
    public Task<bool> TryAsync(Func<Task> work)
    {
        var ended = new TaskCompletionSource<bool>();
        Exited.UnsafeRegister(_ => World.Outside.Post(() => ended.TrySetResult(false)), null);
        Post(async () =>
        {
            var running = Task.Run(work);
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!running.IsCompletedSuccessfully)
            {
                World.Fail($"unexpected exception in {Name}: {running.Exception?.InnerException}");
            }

            World.Outside.Post(() => ended.TrySetResult(IsAlive));
        });
        return ended.Task;
    }

    public void Kill()
    {
        if (IsAlive)
        {
            IsAlive = false;
            _exit.Cancel();
        }
    }

    public void Freeze() => _freezes++;

    public void Thaw()
    {
        _freezes--;
        Continue();
    }

    /// <summary>For the host: schedules the events that have waited.</summary>
    public void Continue()
    {
        while (!IsFrozen && _waiting.TryDequeue(out var action))
        {
            Post(action);
        }
    }

    /// <summary>For the scheduler: an event is due.</summary>
    public void Run(Action action)
    {
        if (IsRunning)
        {
            action();
        }
        else if (IsAlive)
        {
            _waiting.Enqueue(action);
        }
    }

    internal readonly struct Wait(SimulatedProcess process, TimeSpan delay) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => delay < TimeSpan.Zero;

        public Wait GetAwaiter() => this;

        public void GetResult() => _ = process;

        public void OnCompleted(Action continuation) => process.Post(delay, continuation);

        public void UnsafeOnCompleted(Action continuation) => process.Post(delay, continuation);
    }
}
