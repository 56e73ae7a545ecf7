using System.Diagnostics;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using PgCluster.Adapters.Etcd;
using PgCluster.Adapters.Peers;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Client;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Store;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Labs;

/// <summary>A real cluster with agents, proxies, poolers and etcd, and helpers that inject faults. It has three nodes by default.</summary>
public class ClusterLab : IAsyncLifetime
{
    private readonly string _name = "it-" + Guid.NewGuid().ToString("N")[..8];
    private readonly Dictionary<string, ProgramCommand> _commands = [];
    private readonly Dictionary<string, int> _pids = [];
    private PlaygroundManager _manager = null!;

    /// <summary>The options that differ from those of a new cluster. A lab that has any states the reason.</summary>
    protected virtual Dictionary<string, string> Settings => [];

    protected virtual int Nodes => 3;

    /// <summary>False when commits wait for no standby.</summary>
    protected virtual bool Synchronous => true;

    protected bool IsAsynchronous => Nodes == 1 || Config.Synchronous.Mode == SynchronousMode.Performance;

    /// <summary>True when etcd and the agents want a certificate.</summary>
    protected virtual bool Tls => false;

    /// <summary>True when the servers archive to a backup repository.</summary>
    protected virtual bool Backup => false;

    /// <inheritdoc cref="PlaygroundOptions.HasFixedLogins"/>
    protected virtual bool HasFixedLogins => false;

    public PlaygroundInfo Info { get; private set; } = null!;

    /// <summary>The name of the first etcd process.</summary>
    public string EtcdName => Info.Processes.First(p => p.Name.StartsWith("etcd", StringComparison.Ordinal)).Name;

    internal ClusterConnection Cluster { get; private set; } = null!;

    internal LoadedConfig Loaded { get; private set; } = null!;

    internal EtcdStore Store { get; private set; } = null!;

    internal GrpcClusterPeers Peers { get; private set; } = null!;

    /// <inheritdoc cref="PlaygroundOptions.Site"/>
    protected virtual string? Site => null;

    internal ClusterConfig Config => Loaded.Config;

    internal ClusterPorts Ports { get; } = new();

    /// <summary>The owner of the cluster's processes and files; null for the current user.</summary>
    internal static OsAccount? Account { get; } = OsAccount.IsRoot ? OsAccount.Find("postgres") : null;

    public static CancellationToken Token => TestContext.Current.CancellationToken;

    public virtual async ValueTask InitializeAsync()
    {
        RequireNoNeighborsForShortLease();
        _manager = MakeManager();
        var options = new PlaygroundOptions
        {
            Name = _name,
            Nodes = Nodes,
            AgentExecutable = await FindAgentAsync(),
            // In-place upgrades are off, unless the lab sets a handoff directory.
            Settings = new Dictionary<string, string>(Settings.Append(new("agent.handoff_directory", "")).DistinctBy(s => s.Key)),
            Synchronous = Synchronous,
            Site = Site,
            Tls = Tls,
            Backup = Backup,
            HasFixedLogins = HasFixedLogins,
            ReadyTimeout = TimeSpan.FromMinutes(4)
        };
        Info = await _manager.CreateAsync(options, null, CancellationToken.None);
        Cluster = ClusterConnection.Open(Info.ConfigFile);
        Loaded = ClusterConfiguration.Load(Info.ConfigFile, null);
        Store = new EtcdStore(StoreOptions.From(Config), TimeProvider.System, NullLogger<EtcdStore>.Instance);
        Peers = new GrpcClusterPeers(Config, TimeProvider.System);
        await Ports.KeepAsync(PlaygroundState.TryRead(Info.Path)!.Ports);

        // Records the command line and the environment of each daemon and of etcd, so that a test can start them again.
        foreach (var process in Info.Processes.Where(p => p.Name.Split('-')[0] is "agent" or "proxy" || p.Name == EtcdName))
        {
            var arguments = await ReadAsync(process.Pid, "cmdline");
            _commands[process.Name] = new ProgramCommand(arguments[0], arguments[1..])
            {
                Account = Account,
                WorkingDirectory = Info.Path,
                Environment = (await ReadAsync(process.Pid, "environ")).Select(e => e.Split('=', 2)).Where(e => e.Length == 2)
                    .ToDictionary(e => e[0], e => (string?)e[1], StringComparer.Ordinal),
            };
        }

        await WarmUpAsync();
        await WaitUntilAgentsMayVoteAsync();
    }

    public virtual async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (Info is null)
        {
            return;
        }

        await Cluster.DisposeAsync();
        await Store.DisposeAsync();
        Peers.Dispose();
        TestResults.KeepLogs(Info.Path, $"{TestContext.Current.TestClass?.TestClassSimpleName ?? GetType().Name}-{Guid.NewGuid():N}");
        await _manager.RemoveAsync(_name, null, CancellationToken.None);
        Ports.Dispose();
    }

    /// <summary>Replaces the cluster with a new one that has the same settings.</summary>
    internal async Task RenewAsync()
    {
        await DisposeAsync();
        _pids.Clear();
        _commands.Clear();
        await InitializeAsync();
    }

    /// <summary>The current process of that name, also after a restart.</summary>
    internal ProcessIdentity Process(string name) => FindProcess(name) ?? throw new InvalidOperationException($"{name} does not run");

    internal ProcessIdentity? FindProcess(string name) =>
        ProcessIdentity.Find(_pids.TryGetValue(name, out var again) ? again : Info.Processes.Single(p => p.Name == name).Pid);

    /// <summary>Sends SIGKILL and waits for the exit.</summary>
    public async Task KillAsync(string name)
    {
        var process = Process(name);
        process.Signal(UnixSignal.Kill);
        await process.WaitForExitAsync(TimeProvider.System, Token);
    }

    /// <summary>Starts an agent or a proxy again, as its service manager would.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="environment">Variables that it did not have.</param>
    /// <param name="program">Another program than the one that was built.</param>
    /// <param name="directory">Another directory to start in.</param>
    public async Task StartAgainAsync(
        string name, IReadOnlyDictionary<string, string?>? environment = null, string? program = null, string? directory = null)
    {
        var command = _commands[name] with
        {
            Environment = (environment ?? new Dictionary<string, string?>()).UnionBy(_commands[name].Environment, variable => variable.Key)
                .ToDictionary(),
            FileName = program ?? _commands[name].FileName,
            WorkingDirectory = directory ?? _commands[name].WorkingDirectory,
        };
        using var process = await DetachedProcess.StartAsync(command, Info.Processes.Single(p => p.Name == name).LogFile, Token);
        _pids[name] = process.Id;
    }

    /// <summary>Makes <see cref="StartAgainAsync"/> start a daemon as root. The caller must then stop it.</summary>
    internal void GiveToRoot(string name) => _commands[name] = _commands[name] with { Account = null };

    /// <summary>Records a daemon's active process when that is not the last one started.</summary>
    internal void Runs(string name, ProcessIdentity process) => _pids[name] = process.Pid;

    /// <summary>Starts the agent of an additional node. It is removed with the playground.</summary>
    public async Task StartAgentOfAsync(string node)
    {
        var command = _commands["agent-pg01"];
        Directory.CreateDirectory(Path.Combine(Info.Path, node));
        command.Account?.Own(Path.Combine(Info.Path, node));
        _commands["agent-" + node] = command with { Arguments = [.. command.Arguments.Select(a => a == "pg01" ? node : a)] };
        using var process = await DetachedProcess.StartAsync(_commands["agent-" + node], Path.Combine(Info.Path, node, "agent.log"), Token);
        _pids["agent-" + node] = process.Id;
    }

    /// <summary>Starts an extra agent for a node with another configuration. The caller must stop it.</summary>
    internal async Task<ProcessIdentity> StartAgentByAsync(string node, string configFile, string logFile)
    {
        var command = _commands["agent-" + node];
        using var process = await DetachedProcess.StartAsync(
            command with { Arguments = [.. command.Arguments.Select(a => a == Info.ConfigFile ? configFile : a)] }, logFile, Token);
        return ProcessIdentity.Find(process.Id)!.Value;
    }

    /// <summary>The program that the cluster's daemons begin with.</summary>
    protected virtual Task<string> FindAgentAsync() => Task.FromResult(TestAgent.Path);

    private protected virtual PlaygroundManager MakeManager() => new();

    /// <summary>The postmaster of a node as its data directory says.</summary>
    internal ProcessIdentity Postmaster(string node) => ProcessIdentity.Find(int.Parse(
        File.ReadLines(Path.Combine(Info.Path, node, "data", "postmaster.pid")).First(), CultureInfo.InvariantCulture))!.Value;

    /// <summary>Signals a node's postmaster and waits for its exit. The software watchdog may have killed it already.</summary>
    internal async Task EndPostmasterAsync(string node, UnixSignal signal)
    {
        if (DataDirectoryProcesses.FindPostmaster(Path.Combine(Info.Path, node, "data")) is { } postmaster)
        {
            postmaster.Signal(signal);
            await postmaster.WaitForExitAsync(TimeProvider.System, Token);
        }
    }

    public async Task<string> PrimaryAsync() => (await Cluster.GetClusterAsync(Token)).Primary ?? "nobody";

    /// <summary>Waits until all standbys stream from one primary, no pooler is paused, and the cluster lock is free.</summary>
    public async Task WaitUntilSoundAsync(TimeSpan? budget = null)
    {
        var last = "";
        try
        {
            await Poll.UntilAsync(
                "the cluster is sound",
                async () =>
                {
                    var nodes = await Cluster.GetNodesAsync(Token);
                    var poolers = await Cluster.GetPoolersAsync(Token);
                    var summary = await Cluster.GetClusterAsync(Token);
                    var primaries = nodes.Where(n => n is { Role: NodeRole.Primary, State: NodeState.Running }).ToArray();
                    last = string.Join("; ", nodes.Select(n => $"{n.Name} {n.Role} {n.State} {n.SyncState} {n.Evidence}"))
                        + " | " + string.Join("; ", poolers.Select(p => $"{p.Name} {p.State} {p.PointsTo} {p.Evidence}")) + " | "
                        + summary.LockHolder;
                    if (primaries is not [var primary])
                    {
                        return false;
                    }

                    var address = $"{primary.Host}:{primary.Port}";
                    var followers = nodes.Count(n => n is { Role: NodeRole.Standby, State: NodeState.Running }
                        && n.Upstream == primary.Name && n.Timeline == primary.Timeline);
                    var isProtected = IsAsynchronous || nodes.Any(n => n.SyncState is SyncState.Sync or SyncState.Quorum);
                    var poolersServe = poolers.All(p => p.State == PoolerState.Active && p.PointsTo == address);
                    var isPublished = summary.Primary == primary.Name && summary.PrimaryAddress == address;
                    return followers == nodes.Count - 1 && isProtected && poolersServe && isPublished && summary.LockHolder is null;
                },
                budget ?? TimeSpan.FromSeconds(60));
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} Last seen: {last}", e);
        }
    }

    /// <summary>
    /// Waits for several heartbeats of the same leader. A leader that has just died or failed to renew its lease still appears healthy in
    /// etcd.
    /// </summary>
    public async Task WaitUntilLedAsync()
    {
        var term = "";
        var beats = new HashSet<long>();
        await Poll.UntilAsync(
            "a leader beats",
            async () =>
            {
                var entry = await Store.GetAsync(StoreKeys.LeaderHeartbeat, Token);
                if (LeaderHeartbeat.FromJson(entry?.Value) is not { } beat)
                {
                    return false;
                }

                if (beat.Term != term)
                {
                    term = beat.Term;
                    beats.Clear();
                }

                return beats.Add(entry!.ModRevision) && beats.Count > 3;
            },
            TimeSpan.FromMinutes(3));
    }

    /// <summary>Waits for a live leader and a healthy cluster. Use it after a fault that etcd may not show yet.</summary>
    public async Task WaitUntilLedAndSoundAsync()
    {
        await WaitUntilLedAsync();
        await WaitUntilSoundAsync();
    }

    /// <summary>Starts writers that commit through a pooler. They sleep between commits to leave processor time for the cluster.</summary>
    internal Task<WriteGapMeter> StartWritersAsync(int writers) => StartWritersAsync(Info.ClientUri, writers);

    internal static Task<WriteGapMeter> StartWritersAsync(string uri, int writers) =>
        WriteGapMeter.StartAsync(new() { Uri = uri, Writers = writers, PauseBetweenCommits = TimeSpan.FromMilliseconds(50) }, Token);

    /// <summary>Writes one row through a pooler and reads which server took it.</summary>
    public async Task<int> WriteThroughAsync(string pooler)
    {
        await using var connection = new NpgsqlConnection(ConnectionString(pooler));
        await connection.OpenAsync(Token);
        await using var command = new NpgsqlCommand(
            "CREATE TABLE IF NOT EXISTS it_writes (at timestamptz); INSERT INTO it_writes VALUES (now()); SELECT inet_server_port()",
            connection);
        await using var reader = await command.ExecuteReaderAsync(Token);
        await reader.ReadAsync(Token);
        return reader.GetInt32(0);
    }

    public string ConnectionString(string pooler)
    {
        var uri = new Uri(Info.Poolers.Single(p => p.Name == pooler).Uri);
        return $"Host={uri.Host};Port={uri.Port};Username=app;Passfile={Info.PasswordFile};Database={uri.AbsolutePath.Trim('/')};"
            + $"Pooling=false;No Reset On Close=true;"
            + "Server Compatibility Mode=NoTypeLoading;Timeout=30;Command Timeout=60;Application Name=it";
    }

    public int PortOf(string node) => Config.Nodes.Single(n => n.Name == node).Port;

    /// <summary>The command line as a process of its own.</summary>
    public Process StartCommandLine(params string[] arguments) => Start([.. CommandLine, .. arguments]);

    /// <summary>Starts the command line of another build.</summary>
    public Process StartCommandLineOf(string program, params string[] arguments) =>
        Start([program, "--config-file", Info.ConfigFile, .. arguments]);

    /// <summary>Starts the command line with SIGHUP ignored.</summary>
    public Process StartWithNohup(params string[] arguments) => Start(["nohup", .. CommandLine, .. arguments]);

    private string[] CommandLine => [TestAgent.Path, "--config-file", Info.ConfigFile];

    private static Process Start(string[] words)
    {
        var start = new ProcessStartInfo(words[0], words[1..])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
            RedirectStandardInput = true,
        };

        return System.Diagnostics.Process.Start(start)!;
    }

    /// <summary>
    /// Waits at most 30 s until the agents and proxies respond promptly, so that the first test does not pay for connections and JIT
    /// compilation. A failover is planned only once, because its checks start programs on every node.
    /// </summary>
    private async Task WarmUpAsync()
    {
        var clock = Stopwatch.StartNew();
        var isPlanned = false;
        for (var promptInARow = 0; promptInARow < 5 && clock.Elapsed < TimeSpan.FromSeconds(30);)
        {
            var probe = Stopwatch.StartNew();
            promptInARow = await RespondsAsync() && probe.Elapsed < TimeSpan.FromSeconds(0.5) ? promptInARow + 1 : 0;
            await Task.Delay(100);
        }

        async Task<bool> RespondsAsync()
        {
            try
            {
                if (!isPlanned)
                {
                    await Cluster.PrepareAsync(new FailoverRequest { Actor = "it@here", Why = "warm-up" }, CancellationToken.None);
                    isPlanned = true;
                }

                return (await Cluster.GetNodesAsync(CancellationToken.None)).All(n => n.State == NodeState.Running)
                    && (await Cluster.GetPoolersAsync(CancellationToken.None)).All(p => p.State == PoolerState.Active);
            }
            catch (PgClusterException)
            {
                return false;
            }
        }
    }

    /// <summary>
    /// A new agent refuses to vote for leader.ttl, so a test that expects no election could not fail during that time. A lab whose lease is
    /// longer than the polling timeout does not wait: its tests run within the first lease.
    /// </summary>
    private async Task WaitUntilAgentsMayVoteAsync()
    {
        if (Config.Leader.Ttl < Poll.Budget)
        {
            await Poll.UntilAsync(
                "every agent may vote", async () => (await Store.GetReportsAsync(Token)).All(report => report.IsPromised != true));
        }
    }

    private void RequireNoNeighborsForShortLease()
    {
        var context = TestContext.Current;
        var isLeaseShort = DurationText.TryParse(Settings.GetValueOrDefault("leader.ttl", "")) < NewClusterDefaults.Leader.Ttl;
        var traits = context.Test?.Traits ?? context.TestClass?.Traits ?? context.TestCollection?.Traits;
        var runsAlone = traits is not null && traits.ContainsKey("Lease");
        Assert.False(
            isLeaseShort && !runsAlone, "a test that shortens leader.ttl needs the trait Lease=short, so that it runs without neighbors");
    }

    /// <summary>Reads a file of /proc that lists words, each ended by NUL.</summary>
    private static async Task<string[]> ReadAsync(int pid, string file) =>
        Encoding.UTF8.GetString(await File.ReadAllBytesAsync($"/proc/{pid}/{file}")).Split('\0', StringSplitOptions.RemoveEmptyEntries);
}
