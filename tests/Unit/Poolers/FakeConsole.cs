using System.Threading.Channels;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Poolers;
using PgCluster.Engine.Ports;

namespace PgCluster.Tests.Unit.Poolers;

/// <summary>A scriptable pooler console that follows the contract of the interface.</summary>
internal sealed class FakeConsole : IPoolerConsole
{
    private readonly Channel<string> _calls = Channel.CreateUnbounded<string>();
    private volatile bool _paused;

    public bool Paused => _paused;

    /// <summary>Runs before a pause takes effect.</summary>
    public Func<CancellationToken, Task> OnPause { get; set; } = _ => Task.CompletedTask;

    /// <summary>Runs before a resume takes effect, and may fail.</summary>
    public Func<CancellationToken, Task> OnResume { get; set; } = _ => Task.CompletedTask;

    public Func<CancellationToken, Task> OnReload { get; set; } = _ => Task.CompletedTask;

    public Func<IReadOnlyList<PoolerDatabase>> Databases { get; set; } = () => [];

    public Func<IReadOnlyList<PoolerServer>> Servers { get; set; } = () => [];

    public PoolerCounts Counts { get; set; } = new(0, 0, 0, "transaction", "1.18.0");

    public Task PreparePauseAsync(CancellationToken cancellationToken)
    {
        Record("prepare");
        return Task.CompletedTask;
    }

    public async Task PauseAsync(CancellationToken cancellationToken)
    {
        Record("pause");
        try
        {
            await OnPause(cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
            _paused = true;
        }
        catch (OperationCanceledException exception)
        {
            _paused = false;
            throw new PgClusterException(Reason.PauseTimeout, "server connections were still in use", exception);
        }
    }

    public async Task ResumeAsync(CancellationToken cancellationToken)
    {
        Record("resume");
        await OnResume(cancellationToken);
        _paused = false;
        Record("resumed");
    }

    public Task EndPauseAsync(CancellationToken cancellationToken) => ResumeAsync(cancellationToken);

    /// <summary>The message that a reload returns for a partly loaded configuration.</summary>
    public string? Complaint { get; set; }

    public async Task<string?> ReloadAsync(CancellationToken cancellationToken)
    {
        await OnReload(cancellationToken);
        Record("reload");
        return Complaint;
    }

    public Task<IReadOnlyList<PoolerServer>> KillClientsAsync(IReadOnlyList<PoolerServer> servers, CancellationToken cancellationToken) =>
        Task.FromResult(servers);

    public Task<IReadOnlyList<PoolerServer>> ShowServersAsync(CancellationToken cancellationToken) => Task.FromResult(Servers());

    public Task<IReadOnlyList<BusyServer>> ShowBusyServersAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<BusyServer>>([]);

    public Task KillAsync(IReadOnlyCollection<string> databases, CancellationToken cancellationToken)
    {
        Record("kill " + string.Join(",", databases));
        return Task.CompletedTask;
    }

    public Task<IReadOnlyList<PoolerDatabase>> ShowDatabasesAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return Task.FromResult(Databases());
    }

    public Task<PoolerSetup> ShowConfigAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new PoolerSetup(Counts.Version, new Dictionary<string, string>()));

    public Func<PoolerConsoleState, PoolerConsoleState> Sight { get; set; } = sight => sight;

    public Task<PoolerConsoleState> LookAsync(CancellationToken cancellationToken) =>
        Task.FromResult(Sight(new PoolerConsoleState(Databases(), Counts)));

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    /// <summary>The next call, in order; fails the test when none comes.</summary>
    public Task<string> NextCallAsync() => _calls.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20));

    /// <summary>The calls that the test has not consumed yet.</summary>
    public IReadOnlyList<string> RemainingCalls()
    {
        List<string> calls = [];
        while (_calls.Reader.TryRead(out var call))
        {
            calls.Add(call);
        }

        return calls;
    }

    private void Record(string call) => _calls.Writer.TryWrite(call);
}
