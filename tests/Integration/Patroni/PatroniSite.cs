using System.Collections.Concurrent;
using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Client;
using PgCluster.Engine.Configuration;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Patroni;

/// <summary>
/// Three servers under a real Patroni, with one PgBouncer and its proxy. The servers, etcd and the pooler are a playground's.
/// </summary>
public abstract class PatroniSite : IAsyncDisposable, IPlaygroundLauncher
{
    public const string Program = "/usr/bin/patroni";
    public const string RestUser = "operator";

    private readonly string _name = "it-" + Guid.NewGuid().ToString("N")[..8];
    private readonly PlaygroundManager _manager;
    private readonly ConcurrentDictionary<string, ProcessIdentity> _processes = [];
    private readonly Dictionary<string, int> _restPorts = [];
    private readonly ClusterPorts _ports = new();
    private PlaygroundRun _run = null!;
    private (string Program, IReadOnlyList<string> Arguments) _agent;

    protected PatroniSite() => _manager = new(null, TimeProvider.System, _ => this, () => PlaygroundPrograms.Find());

    public static IReadOnlyList<string> Nodes { get; } = ["pg01", "pg02", "pg03"];

    public PlaygroundInfo Info { get; private set; } = null!;

    /// <summary>The configuration with cluster.manager = "patroni".</summary>
    public string PatroniFile => Paths.Of("patroni.toml");

    /// <summary>The configuration for the agents.</summary>
    public string NativeFile => Paths.Of("native.toml");

    internal ClusterConnection Cluster { get; private set; } = null!;

    internal PlaygroundPaths Paths => _run.Paths;

    internal PlaygroundState State => _run.State;

    bool IPlaygroundLauncher.StartsAgents => false;

    /// <summary>True for synchronous_mode, TLS with client certificates, a permanent slot and tags.</summary>
    protected virtual bool IsProduction => false;

    protected abstract CancellationToken Token { get; }

    public async Task CreateAsync()
    {
        Info = await _manager.CreateAsync(
            new() { Name = _name, Synchronous = false, ReadyTimeout = TimeSpan.FromMinutes(3) }, null, CancellationToken.None);
        await _ports.KeepAsync(State.Ports);
        await StartProxyAsync(PatroniFile);
        Cluster = ClusterConnection.Open(PatroniFile);
    }

    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (Cluster is not null)
        {
            await Cluster.DisposeAsync();
        }

        if (Info is not null)
        {
            await _manager.RemoveAsync(_name, null, CancellationToken.None);
        }

        _ports.Dispose();
    }

    public string UrlOf(string node) => PlaygroundFiles.Url(IsProduction, PlaygroundFiles.Host, _restPorts[node]);

    public Task StartPatroniAsync(string node) => StartAsync("patroni-" + node, Program, [Paths.Of($"{node}/patroni.yml")]);

    public Task StartAgentAsync(string node) =>
        StartAsync("agent-" + node, _agent.Program, [.. _agent.Arguments, "supervise", "--config-file", NativeFile, "--node", node]);

    /// <summary>Starts the proxy in place of the one that runs. PgBouncer keeps running.</summary>
    public async Task StartProxyAsync(string configFile)
    {
        await StopAsync("proxy");
        await StartAsync("proxy", _agent.Program, [.. _agent.Arguments, "proxy", "--config-file", configFile, "--pooler", "app"]);
    }

    internal async Task StopAsync(string name, UnixSignal signal = UnixSignal.Terminate)
    {
        if (_processes.TryRemove(name, out var process))
        {
            process.Signal(signal);
            await process.WaitForExitAsync(TimeProvider.System, Token);
        }
    }

    internal ProcessIdentity Process(string name) => _processes[name];

    internal ProcessIdentity Postmaster(string node) => DataDirectoryProcesses.FindPostmaster(Paths.Data(node))!.Value;

    internal Task<WriteGapMeter> StartWritersAsync() => WriteGapMeter.StartAsync(
        new WriteGapOptions { Uri = Info.ClientUri, Writers = 16, PauseBetweenCommits = TimeSpan.FromMilliseconds(50) }, Token);

    public async Task<string> SqlAsync(string node, string sql) => await QueryAsync(State.Servers.Single(s => s.Name == node).Port, sql);

    /// <summary>The node that a client of the pooler reaches.</summary>
    public async Task<string?> ReachedAsync()
    {
        try
        {
            var port = await QueryAsync(State.Poolers[^1].Port, "SELECT inet_server_port() WHERE NOT pg_is_in_recovery()");
            return State.Servers.SingleOrDefault(s => s.Port.ToString(CultureInfo.InvariantCulture) == port)?.Name;
        }
        catch (NpgsqlException)
        {
            return null;
        }
    }

    public async Task<string> PatronictlAsync(params string[] arguments) => await ProgramRunner.RunCheckedAsync(
        new(Program + "ctl", ["-c", Paths.Of("pg01/patroni.yml"), .. arguments]), Reason.Internal, TimeSpan.FromMinutes(1),
        TimeProvider.System, Token);

    void IPlaygroundLauncher.Validate()
    {
    }

    Task<string?> IPlaygroundLauncher.FindMissingAsync(PlaygroundRun run, CancellationToken cancellationToken) =>
        Task.FromResult<string?>(null);

    async Task IPlaygroundLauncher.LaunchAsync(PlaygroundRun run, CancellationToken cancellationToken)
    {
        _run = run;
        _agent = await AgentProgram.PrepareAsync(TestAgent.Path, run.Home.Account, Paths.Of("agent"), run.Time, cancellationToken);
        foreach (var node in Nodes)
        {
            _restPorts[node] = _ports.Take();
        }

        PlaygroundAccess.WriteCertificates(State, Paths, run.Time, run.Write);
        WriteConfigurations();
        foreach (var server in State.Servers)
        {
            run.Write(Paths.Of($"{server.Name}/patroni.yml"), PatroniYaml.Of(run, server, _restPorts[server.Name], IsProduction));
            await StartPatroniAsync(server.Name);

            // The first member to find an empty store becomes the leader.
            await run.WaitAsync(DescribeMissingLeaderAsync, cancellationToken);
        }
    }

    /// <summary>Returns null once pg01 is the leader, and otherwise its log.</summary>
    private async Task<string?> DescribeMissingLeaderAsync(CancellationToken cancellationToken)
    {
        var log = await File.ReadAllTextAsync(Paths.Of("patroni-pg01.log"), cancellationToken);
        return log.Contains("the leader with the lock", StringComparison.Ordinal) ? null : $"Patroni: {log}";
    }

    private void WriteConfigurations()
    {
        var config = PlaygroundFiles.Cluster(State, Paths, _run.Programs);
        var tls = IsProduction ? PlaygroundAccess.Certificates(Paths) : new();
        config = config with
        {
            Poolers = [config.Poolers[^1]],
            Agent = config.Agent with { HandoffDirectory = "" },
            Failover = config.Failover with { HealthCheckTimeout = TimeSpan.FromSeconds(8) },
            Patroni = new()
            {
                Urls = [UrlOf("pg01"), UrlOf("pg02")], User = RestUser, PasswordFile = Paths.ConsolePassword,
                CaFile = tls.CaFile, CertFile = tls.CertFile, KeyFile = tls.KeyFile,
            },
        };
        _run.Write(NativeFile, ConfigRenderer.Render(config with { Leader = NewClusterDefaults.Leader }, comments: false));
        _run.Write(PatroniFile, ConfigRenderer.Render(
            config with { Manager = ClusterManager.Patroni, Nodes = [], Etcd = new() }, comments: false));
    }

    private async Task StartAsync(string name, string program, IReadOnlyList<string> arguments)
    {
        var environment = PlaygroundRun.CleanEnvironment(Paths.Root);
        environment[PlaygroundRun.Marker] = State.Id;
        using var process = await DetachedProcess.StartAsync(
            new(program, arguments) { Account = _run.Home.Account, WorkingDirectory = Paths.Root, Environment = environment },
            Paths.Of(name + ".log"), Token);
        _processes[name] = ProcessIdentity.Find(process.Id)!.Value;
    }

    private async Task<string> QueryAsync(int port, string sql)
    {
        await using var connection = new NpgsqlConnection(
            $"Host={PlaygroundFiles.Host};Port={port};Username=postgres;Password={State.Password};Database=postgres;Pooling=false;"
            + "Server Compatibility Mode=NoTypeLoading");
        await connection.OpenAsync(Token);
        return await PostgresConnection.ScalarAsync(connection, sql, Token) ?? "";
    }
}
