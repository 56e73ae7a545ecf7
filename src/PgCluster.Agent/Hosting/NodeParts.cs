using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Guard;
using PgCluster.Adapters.Postgres;
using PgCluster.Agent.Commands;
using PgCluster.Agent.Daemons;
using PgCluster.Agent.Services;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// Owns the parts of an agent that must survive a membership change, after which the rest of the agent is created again. These are the
/// local PostgreSQL server (a child process, whose exit the agent detects), the software watchdog, the poolers with their pauses, the
/// running jobs, and the agent's state.
/// </summary>
internal sealed class NodeParts(TimeProvider time, ILoggerFactory logs) : IAsyncDisposable
{
    // _options and _poolerConfigs are the values from which the current server and poolers were created. UseAsync compares them with the
    // configuration, and keeps a part whose values have not changed.
    private LocalPostgresOptions? _options;
    private LocalPostgresServer? _server;
    private ProcessGuard? _guard;
    private PoolerConfig[] _poolerConfigs = [];

    public LocalPostgresServer Server => _server ?? throw new InvalidOperationException("UseAsync comes first");

    public ProcessGuard Guard => _guard ?? throw new InvalidOperationException("UseAsync comes first");

    public LongWork Work { get; private set; } = new();

    public ControlledPooler[] Poolers { get; private set; } = [];

    /// <summary>The state from which the agent continues; null at first.</summary>
    public NodeMemory? Memory { get; set; }

    /// <summary>Creates the parts that are missing or that differ from the configuration.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public async Task UseAsync(ClusterConfig config, NodeConfig self)
    {
        if (self.DataDirectory.Length == 0)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration,
                $"node {self.Name} has no data_directory; set it in the node's [[nodes]] entry") { Target = self.Name };
        }

        // If root has started the agent, it acts as the owner of the data directory from here on.
        Confinement.ToOwnerOf(self.DataDirectory);
        var options = Options(config, self);
        if (_options != options)
        {
            await ReleaseServerAsync();

            // The log file is resolved after the comparison above. Its default depends on which files exist at the moment, and a different
            // default must not replace the server object.
            var log = ServerLogFile.Of(config.Name, self);
            _guard = new ProcessGuard(
                GuardCommand.Line, self.DataDirectory, log, time, logs.CreateLogger<ProcessGuard>(), config.Agent.HandoffDirectory);
            _server = new LocalPostgresServer(
                options with { LogFile = log }, time, logs.CreateLogger<LocalPostgresServer>(), _guard.Postmaster);
            _options = options;
        }

        _guard!.UseWatchdog(config.Leader.Watchdog, config.Leader.WatchdogDevice, new LeaderTiming(config.Leader.Ttl));

        // This agent controls the poolers whose controller address (poolers.keeper) is its own.
        PoolerConfig[] poolers = [.. config.Poolers.Where(p => p.Keeper == self.Agent)];
        if (!poolers.SequenceEqual(_poolerConfigs))
        {
            await ReleasePoolersAsync();
            Poolers = [.. poolers.Select(p => new ControlledPooler(config, p, time, logs))];
            _poolerConfigs = poolers;
        }
    }

    /// <summary>Restores the state of a predecessor that has stopped its work. Call <see cref="UseAsync"/> first.</summary>
    public void ContinueFrom(TransferredState state)
    {
        Memory = state.Node;
        ControlledPoolers.ContinueFrom(Poolers, state);
    }

    /// <summary>Transfers the state if a successor has requested it. True if the successor took over.</summary>
    public async Task<bool> GiveIfAskedAsync(DaemonHandoff handoff, HandoffAttempt attempt, CancellationToken cancellationToken) =>
        attempt.Asked.IsCancellationRequested && await handoff.GiveAsync(attempt, Poolers, Memory, cancellationToken);

    /// <summary>
    /// Stops managing the server of a removed node, after stopping it if requested. The server is untouched if this agent never saw the
    /// node as a member.
    /// </summary>
    public async Task LeaveAsync(bool stopServer)
    {
        try
        {
            await Work.CancelAsync();
            if (stopServer && _server is { } server)
            {
                await server.Process.StopAsync(ShutdownMode.Fast, CancellationToken.None);
            }
        }
        finally
        {
            await DisposeAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await ReleasePoolersAsync();
        await ReleaseServerAsync();
    }

    private async Task ReleaseServerAsync()
    {
        await Work.DisposeAsync();
        Work = new();
        _options = null;
        _guard?.Dispose();
        _guard = null;
        if (_server is { } server)
        {
            Memory = null;
            _server = null;
            await server.DisposeAsync();
        }
    }

    private async Task ReleasePoolersAsync()
    {
        _poolerConfigs = [];
        foreach (var pooler in Poolers)
        {
            await pooler.DisposeAsync();
        }

        Poolers = [];
    }

    private static LocalPostgresOptions Options(ClusterConfig config, NodeConfig self) => new()
    {
        NodeName = self.Name,
        Host = self.Host,
        Port = self.Port,
        DataDirectory = self.DataDirectory,
        WalDirectory = self.WalDirectory,
        BinDirectory = config.Postgres.BinDirectory,
        ConfigFile = self.ConfigFile,
        LogFile = self.LogFile,
        AgentUnit = ServiceManager.Unit,
        User = config.Postgres.User,
        Database = config.Postgres.Database,
        PassFile = config.Postgres.PasswordFile,
        ReplicationUser = config.Postgres.ReplicationUser,
        Proof = ServerProof.Of(config),
        ConnectTimeout = config.Postgres.ConnectTimeout,
        KeepWalLimit = config.Rejoin.KeepWalLimit,
        // Null turns backups off. A stanza without a name gets the name of the cluster.
        Backup = config.Backup switch
        {
            { IsEnabled: false } => null,
            { Stanza.Length: 0 } => config.Backup with { Stanza = config.Name },
            _ => config.Backup,
        },
        UpstreamElsewhere = !config.Manager.Has(ManagerCapability.ReplicationControl),
    };
}
