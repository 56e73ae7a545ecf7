using PgCluster.Engine.Poolers;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Pooling;

/// <summary>The admin console of the pooler on the caller's host.</summary>
internal sealed class SimulatedConsole(SimulatedProcess caller, Func<Pooler?> findPooler) : IPoolerConsole
{
    public Task PreparePauseAsync(CancellationToken cancellationToken) => ConnectAsync(cancellationToken);

    public async Task PauseAsync(CancellationToken cancellationToken)
    {
        var pooler = await ConnectAsync(cancellationToken);
        pooler.SetPaused(true);
        caller.World.Reached(caller.Host);
        for (var wait = Ms(1); pooler.Running > 0; wait = wait < Ms(50) ? wait * 1.5 : wait)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                pooler.SetPaused(false);
                throw new PgClusterException(Reason.PauseTimeout, $"{pooler.Running} transactions have not ended");
            }

            await caller.After(wait);
        }
    }

    public async Task ResumeAsync(CancellationToken cancellationToken) => (await ConnectAsync(cancellationToken)).SetPaused(false);

    public Task EndPauseAsync(CancellationToken cancellationToken) => ResumeAsync(cancellationToken);

    public async Task<string?> ReloadAsync(CancellationToken cancellationToken)
    {
        (await ConnectAsync(cancellationToken)).Reload();
        return null;
    }

    public async Task<IReadOnlyList<PoolerDatabase>> ShowDatabasesAsync(CancellationToken cancellationToken) =>
        [DatabaseOf(await ConnectAsync(cancellationToken))];

    public async Task<PoolerConsoleState> LookAsync(CancellationToken cancellationToken)
    {
        var pooler = await ConnectAsync(cancellationToken);
        return new([DatabaseOf(pooler)], new(pooler.Running, pooler.Waiting, pooler.Running, "transaction", "1.24.0"));
    }

    public async Task<IReadOnlyList<BusyServer>> ShowBusyServersAsync(CancellationToken cancellationToken) =>
        [.. Enumerable.Range(1, (await ConnectAsync(cancellationToken)).Running).Select(pid => new BusyServer(pid, false))];

    public Task<PoolerSetup> ShowConfigAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

    public Task<IReadOnlyList<PoolerServer>> ShowServersAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<PoolerServer>>([]);

    public Task<IReadOnlyList<PoolerServer>> KillClientsAsync(IReadOnlyList<PoolerServer> servers, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public Task KillAsync(IReadOnlyCollection<string> databases, CancellationToken cancellationToken) => throw new NotSupportedException();

    public ValueTask DisposeAsync() => default;

    public async Task<Pooler> ConnectAsync(CancellationToken cancellationToken)
    {
        await caller.After(caller.World.Dice.Between(Ms(0.1), Ms(1)));
        cancellationToken.ThrowIfCancellationRequested();
        return findPooler() ?? throw new PgClusterException(Reason.PoolerUnreachable, "PgBouncer does not run");
    }

    private static PoolerDatabase DatabaseOf(Pooler pooler) =>
        new("postgres", pooler.Target, Server.Port, "postgres", null, pooler.Running, pooler.IsPaused, Disabled: false);
}
