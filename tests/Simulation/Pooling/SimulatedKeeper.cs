using PgCluster.Engine.Poolers;

namespace PgCluster.Tests.Simulation.Pooling;

/// <summary>The service that an agent offers for its pooler, around the real <see cref="PauseLeases"/>.</summary>
internal sealed class SimulatedKeeper : IPoolerAgent
{
    private readonly SimulatedProcess _agent;
    private readonly SimulatedConsole _console;
    private readonly PoolerProbe _probe;

    public SimulatedKeeper(SimulatedProcess agent, ClusterConfig config, PoolerConfig pooler, SimulatedConsole console)
    {
        (_agent, _console) = (agent, console);
        Leases = new(pooler.Name, console, agent.Clock, new ProcessLogger<PauseLeases>(agent));
        var identity = new PoolerIdentity(config.Name, pooler.Name, pooler.Host, pooler.Port, pooler.Node, pooler.Keeper.ToString());
        _probe = new(identity, console, Leases, config.Proxy.PoolerTimeout, agent.Clock);
    }

    public PauseLeases Leases { get; }

    public Task<PoolerInfo> GetAsync(CancellationToken cancellationToken) => _probe.ProbeAsync(cancellationToken);

    public Task<IReadOnlyList<LinkedClient>> GetLinkedClientsAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<LinkedClient>>([]);

    public Task<IReadOnlyList<BusyServer>> GetBusyServersAsync(CancellationToken cancellationToken) =>
        _console.ShowBusyServersAsync(cancellationToken);

    public Task<PauseLease> PauseAsync(
        string leaseId, string holder, TimeSpan timeout, TimeSpan expiry, CancellationToken cancellationToken) =>
        Leases.PauseAsync(leaseId, holder, timeout, expiry, cancellationToken);

    public Task PreparePauseAsync(CancellationToken cancellationToken) => _console.PreparePauseAsync(cancellationToken);

    public Task<bool> ResumeAsync(string? leaseId, CancellationToken cancellationToken) => Leases.ResumeAsync(leaseId, cancellationToken);

    public Task<bool> FinishAsync(string leaseId, CancellationToken cancellationToken) => Leases.FinishAsync(leaseId, cancellationToken);

    public async Task<bool> ConfirmTargetAsync(PoolerTarget target, string? endsPause, CancellationToken cancellationToken)
    {
        var wait = Ms(1);
        while (target.DescribeMismatches(await _console.ShowDatabasesAsync(cancellationToken)).Length > 0)
        {
            await _agent.After(wait = wait < Ms(100) ? wait * 1.2 : wait);
        }

        Leases.BeginResume(endsPause);
        return true;
    }

    public async Task<int> DropStraysAsync(PoolerTarget target, CancellationToken cancellationToken)
    {
        await _agent.After(Ms(250));
        return (await _console.ConnectAsync(cancellationToken)).DropAllBut(target.Address.Host);
    }

    public Task<PoolerRestart> RestartAsync(bool mayDrop, bool planOnly, CancellationToken cancellationToken) =>
        throw new NotSupportedException();
}
