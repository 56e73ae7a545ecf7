using System.Globalization;
using System.Net.Sockets;

namespace PgCluster.Playground;

/// <summary><c>pgcluster supervise</c> for each server, which starts it, and <c>pgcluster proxy</c> for each pooler.</summary>
internal sealed class AgentLauncher(string? executable) : IPlaygroundLauncher
{
    private readonly string _executable = executable ?? AgentProgram.FindBesideProgram();

    public bool StartsAgents => true;

    public void Validate()
    {
        if (!File.Exists(_executable))
        {
            throw new PgClusterException(
                Reason.MissingProgram,
                $"the agent executable '{_executable}' does not exist; set AgentExecutable to the path of 'pgcluster' or 'pgcluster.dll'")
            {
                Target = _executable,
            };
        }
    }

    public async Task LaunchAsync(PlaygroundRun run, CancellationToken cancellationToken)
    {
        var (program, first) = await AgentProgram.PrepareAsync(
            _executable, run.Home.Account, run.Paths.Of("agent"), run.Time, cancellationToken);
        foreach (var server in run.State.Servers)
        {
            await run.StartAsync(
                "agent-" + server.Name, run.Paths.Log(server.Name, "agent"), program,
                [.. first, "supervise", "--config-file", run.Paths.Config, "--node", server.Name], cancellationToken);
        }

        foreach (var pooler in run.State.Poolers)
        {
            await run.StartAsync(
                "proxy-" + pooler.Name, run.Paths.Log(pooler.Name, "proxy"), program,
                [.. first, "proxy", "--config-file", run.Paths.Config, "--pooler", pooler.Name], cancellationToken);
        }
    }

    public async Task<string?> FindMissingAsync(PlaygroundRun run, CancellationToken cancellationToken)
    {
        foreach (var server in run.State.Servers)
        {
            if (!await run.IsHealthyAsync(server.Host, server.HttpPort, cancellationToken))
            {
                return $"the agent of {server.Name} to be healthy ({PlaygroundFiles.Address(PlaygroundFiles.Host, server.HttpPort)})";
            }
        }

        foreach (var (name, port) in run.State.Servers.Select(server => (server.Name, server.AgentPort))
            .Concat(run.State.Poolers.Select(pooler => (pooler.Name, pooler.KeeperPort))))
        {
            if (!await ListensAsync(port, cancellationToken))
            {
                return string.Create(
                    CultureInfo.InvariantCulture, $"{name} to listen on {PlaygroundFiles.Address(PlaygroundFiles.Host, port)}");
            }
        }

        return null;
    }

    private static async Task<bool> ListensAsync(int port, CancellationToken cancellationToken)
    {
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(PlaygroundFiles.Host, port, cancellationToken);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}

/// <summary>Starts what keeps the servers of a playground: the agents.</summary>
internal interface IPlaygroundLauncher
{
    /// <summary>True when it starts agents, which act on the servers from the beginning.</summary>
    bool StartsAgents { get; }

    /// <summary>Says no before anything is made.</summary>
    void Validate();

    /// <summary>Starts it. Data directories, configuration and etcd are there; no server runs.</summary>
    Task LaunchAsync(PlaygroundRun run, CancellationToken cancellationToken);

    /// <summary>What of it does not answer yet; null when all does.</summary>
    Task<string?> FindMissingAsync(PlaygroundRun run, CancellationToken cancellationToken);
}
