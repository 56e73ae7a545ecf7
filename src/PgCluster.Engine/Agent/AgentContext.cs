using Microsoft.Extensions.Logging;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// What the parts of an agent share under either manager. One gate orders commands and the agent's own rounds, so that neither sees the
/// other half-done.
/// </summary>
internal abstract class AgentContext(
    NodeConfig self, ClusterConfig config, IPostgresServer server, IClusterStore store, TimeProvider time, ILogger logger, string version,
    string machine) : IDisposable
{
    private readonly SemaphoreSlim _gate = new(1, 1);
    private volatile TaskCompletionSource _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string? _versionWarning;

    public NodeConfig Self => self;

    public ClusterConfig Config => config;

    public IPostgresServer Server => server;

    public IClusterStore Store => store;

    public TimeProvider Time => time;

    public ILogger Logger => logger;

    public string Version => version;

    public StoreKeys Keys { get; } = new(config.Etcd.PrimaryKey);

    /// <summary>What is published while this node is the primary.</summary>
    public string Address => new PrimaryAddress(self.Host, self.Port).ToString();

    /// <summary>This node's report in the store.</summary>
    public ReportKey Report { get; } = new(self.Name, PlaceOf(machine, self), config.Agent.StateTtl, store);

    /// <summary>The server as last probed; null before the first probe.</summary>
    public PostgresStatus? Status { get; set; }

    /// <summary>The nodes out of service, as last read.</summary>
    public IReadOnlyDictionary<string, NodeSuspension> SuspendedNodes { get; private set; } = new Dictionary<string, NodeSuspension>();

    /// <summary>Logs under the manager's own event id.</summary>
    public abstract void LogFailure(PgClusterException error);

    public abstract void LogDefect(Exception error);

    /// <summary>A probe of the server as a report of this node.</summary>
    public virtual NodeReport Describe(PostgresStatus status) =>
        new(self.Name, status, version, time.GetUtcNow())
        {
            Address = new PrimaryAddress(self.Host, self.Port).ToHostAndPort(),
            Place = PlaceOf(machine, self)
        };

    public async Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken)
    {
        var status = Status = Complete(await server.ProbeAsync(cancellationToken));
        if (PostgresVersions.Warning(PostgresVersions.MajorOf(status.ServerVersion)) is { } warning && warning != _versionWarning)
        {
            _versionWarning = warning;
            NodeLog.UntestedVersion(logger, warning, PostgresVersions.Remedy);
        }

        return status;
    }

    /// <summary>Adds to a probe what the agent knows beyond the server's own answer.</summary>
    private protected virtual PostgresStatus Complete(PostgresStatus status) => status;

    /// <summary>Ends the suspensions whose time is over, and remembers the others. Returns the state without the former.</summary>
    public async Task<ClusterState> UpdateSuspensionsAsync(ClusterState state, CancellationToken cancellationToken)
    {
        state = await state.EndOverdueSuspensionsAsync(store, time, cancellationToken);
        SuspendedNodes = state.SuspendedNodes;
        return state;
    }

    /// <summary>Whether a node is out of service, as last read.</summary>
    public bool IsSuspended(string node) => SuspendedNodes.ContainsKey(node);

    /// <summary>
    /// A caller names a node, and this configuration says where it is: an address of the caller's choice would get this node's passwords.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public UpstreamAddress Known(UpstreamAddress named) =>
        config.Nodes.FirstOrDefault(n => n.Name == named.Name) is { } node
            ? named with { Host = node.Host, Port = node.Port }
            : throw new PgClusterException(
                Reason.NodeNotFound,
                $"node '{named.Name}' is not in the configuration of this agent, which connects only to configured nodes")
            {
                Target = named.Name
            };

    /// <summary>Waits for the gate; it is held until the result is disposed.</summary>
    public async Task<IDisposable> EnterAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        return new Entered(_gate);
    }

    /// <summary>Makes the next round come at once.</summary>
    public void Wake() => _wake.TrySetResult();

    /// <summary>Returns after <see cref="Wake"/>, or after that time. One caller at a time.</summary>
    public async Task WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var timer = time.CreateTimer(_ => Wake(), null, timeout, Timeout.InfiniteTimeSpan);
        await _wake.Task.WaitAsync(cancellationToken);

        // A Wake before this line is not lost: the round that follows sees its cause.
        _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    public void Dispose() => _gate.Dispose();

    private static string PlaceOf(string machine, NodeConfig node) => $"{machine}:{node.DataDirectory}";

    private sealed class Entered(SemaphoreSlim gate) : IDisposable
    {
        public void Dispose() => gate.Release();
    }
}
