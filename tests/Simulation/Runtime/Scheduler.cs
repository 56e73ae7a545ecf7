namespace PgCluster.Tests.Simulation.Runtime;

/// <summary>
/// Virtual time and its events. The program's thread pool has one thread, and the scheduler is one of its work items. It takes the next
/// event only when no other item is queued, so every continuation runs in a reproducible order, including those that
/// <c>Task.Run</c>, semaphores and channels send to the pool.
/// </summary>
internal sealed class Scheduler : IThreadPoolWorkItem
{
    private readonly PriorityQueue<(SimulatedProcess Process, Action Action), Due> _events = new();
    private readonly ManualResetEventSlim _ended = new();
    private Func<Task>? _begin;
    private Task _scenario = Task.CompletedTask;
    private long _order;

    /// <summary>Raised when an event and all its continuations have run.</summary>
    public event Action? Settled;

    /// <summary>Ticks since the beginning of the run.</summary>
    public long Now { get; private set; }

    /// <summary>Equal for two runs only if their events came at the same times.</summary>
    public ulong Fingerprint { get; private set; }

    /// <summary>Why the run was ended early; null when it was not.</summary>
    public string? Failure { get; private set; }

    /// <summary>Blocks the calling thread, which must not be the pool's, until the scenario has ended or has failed.</summary>
    public void Run(Func<Task> scenario)
    {
        ThreadPool.GetMaxThreads(out var threads, out _);
        if (threads != 1 || Thread.CurrentThread.IsThreadPoolThread)
        {
            throw new InvalidOperationException("The simulator needs its own process, whose thread pool has one thread.");
        }

        _begin = scenario;
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        _ended.Wait();
    }

    public void Fail(string why) => Failure ??= why;

    public void Add(TimeSpan delay, SimulatedProcess process, Action action) =>
        _events.Enqueue((process, action), new(Now + delay.Ticks, _order++));

    /// <summary>
    /// Reading a clock takes a microsecond, so that a loop which waits for less than a timer's resolution comes to an end.
    /// </summary>
    public long ReadClock() => Now += TimeSpan.TicksPerMicrosecond;

    void IThreadPoolWorkItem.Execute()
    {
        while (ThreadPool.PendingWorkItemCount == 0)
        {
            if (!TryStep())
            {
                _ended.Set();
                return;
            }
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    private bool TryStep()
    {
        try
        {
            Settled?.Invoke();
            if (_begin is { } begin)
            {
                (_begin, _scenario) = (null, begin());
            }
            else if (Failure is not null || _scenario.IsCompleted)
            {
                _scenario.Exception?.Handle(Unexpected);
                return false;
            }
            else
            {
                _events.TryDequeue(out var next, out var due);
                Now = Math.Max(Now, due.At);
                Fingerprint = (Fingerprint * 1099511628211) ^ (ulong)Now;
                next.Process.Run(next.Action);
            }
        }
        catch (Exception e)
        {
            Unexpected(e);
        }

        return true;
    }

    private bool Unexpected(Exception error)
    {
        Fail($"unexpected exception: {error}");
        return true;
    }

    private readonly record struct Due(long At, long Order) : IComparable<Due>
    {
        public int CompareTo(Due other) => At != other.At ? At.CompareTo(other.At) : Order.CompareTo(other.Order);
    }
}
