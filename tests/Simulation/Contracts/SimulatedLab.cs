using PgCluster.Tests.Simulation.Etcd;
using PgCluster.Tests.Simulation.Pooling;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Contracts;

/// <summary>The simulated side of the contracts. The real side is in tests/Integration/Simulation.</summary>
internal sealed class SimulatedLab : IServerLab, IPoolerLab
{
    private readonly Dictionary<string, Server> _servers = [];
    private readonly Dictionary<string, SimulatedServer> _ports = [];
    private readonly SimulatedProcess _script;
    private readonly Pooler _pooler;

    private SimulatedLab(World world)
    {
        _script = world.AddHost("test").Spawn("script");
        var wal = WalRecord.First();
        foreach (var name in (string[])["pg01", "pg02", "pg03"])
        {
            var server = _servers[name] = new(world.AddHost(name), _servers, observer: null) { RetryInterval = Ms(200) };
            server.Disk.Files = DataFiles.Of(wal, new(Upstream: name == "pg01" ? null : "pg01"));
            server.Spawn();
            _ports[name] = new(_script, server, Seconds(1.5));
        }

        _pooler = new(_script.Host.Spawn("pooler"), name => _servers[name], () => "pg01");
        Console = new SimulatedConsole(_script, () => _pooler);
    }

    public IPoolerConsole Console { get; }

    public IPostgresServer this[string name] => _ports[name];

    /// <param name="contract">store, pooler, or one of <see cref="ServerContract.Scripts"/>.</param>
    public static async Task RunAsync(World world, string contract)
    {
        var lab = new SimulatedLab(world);
        var time = lab._script.Clock;
        await world.Outside.After(Seconds(1));
        var script = contract switch
        {
            "store" => new StoreContract(new SimulatedStore(lab._script, new(world), Seconds(3)), time, default).RunAsync(),
            "pooler" => new PoolerContract(lab, time, default).RunAsync(),
            _ => ServerContract.Scripts[contract](new(lab, time, default)),
        };
        await script.WaitAsync(TimeSpan.FromMinutes(10), time);
    }

    public IDataDirectory DirectoryOf(string name) => _ports[name];

    public UpstreamAddress AddressOf(string name) => new(name, name, Server.Port);

    public Task<bool> CommitAsync(string name)
    {
        var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        _servers[name].Postmaster!.Commit(done.SetResult);
        return done.Task;
    }

    public Task PauseReplayAsync(string name)
    {
        _servers[name].Postmaster!.Receiver.Pause(true);
        return Task.CompletedTask;
    }

    public void BreakConfiguration(string name) => _servers[name].HasConfigurationError = true;

    public void Freeze(string name) => _servers[name].Postmaster!.Process.Freeze();

    public async Task CommitAsync()
    {
        var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        _pooler.Submit(done.SetResult);
        if (!await done.Task)
        {
            throw new InvalidOperationException("the commit has failed");
        }
    }

    public Task<Func<Task>> BeginAsync()
    {
        Freeze("pg01");
        var commit = CommitAsync();
        return Task.FromResult(() =>
        {
            _servers["pg01"].Postmaster!.Process.Thaw();
            return commit;
        });
    }
}
