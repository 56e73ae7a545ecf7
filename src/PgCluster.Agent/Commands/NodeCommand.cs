using System.CommandLine;
using PgCluster.Engine.Configuration;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster node add</c>, <c>remove</c>, <c>set</c>, <c>wait</c> and <c>cancel</c>.</summary>
internal static class NodeCommand
{
    public static Command Create() => new("node", "Changes the cluster's nodes, waits for them, and cancels their jobs.")
    {
        CreateAdd(), CreateRemove(), NodeSetCommand.Create(), NodeWaitCommand.Create(), NodeCancelCommand.Create(),
    };

    private static Command CreateAdd()
    {
        var name = new Argument<string>("name") { Description = "The node's name." };
        var host = new Option<string>("--host")
        {
            Description = "Host of its PostgreSQL, as the other nodes and the poolers reach it.",
            Required = true
        };
        var port = new Option<int>("--port") { Description = "Port of its PostgreSQL.", DefaultValueFactory = _ => 5432 };
        var data = new Option<string>("--data-directory")
        {
            Description = "PostgreSQL's data directory there: missing or empty, or of this very cluster.",
            Required = true
        };
        var agent =
            new Option<string?>("--agent") { Description = "Where its agent serves the agent API, host:port; else port 8432 of its host." };
        var http = new Option<string?>("--http")
        {
            Description = "Where its agent serves health and metrics, host:port; else port 8433 of its host."
        };
        var log = new Option<string>("--log-file") { Description = "File that takes the server's output.", DefaultValueFactory = _ => "" };
        var domain = new Option<string>("--failure-domain") { Description = "Rack, zone or site.", DefaultValueFactory = _ => "" };
        var weight = new Option<int>("--weight") { Description = "Preference among equals." };
        var noFailover = new Option<bool>("--no-failover") { Description = "The node must never be promoted." };
        var noWait = new Option<bool>("--no-wait") { Description = "Return before it streams." };
        var timeout = DurationOption.Create("--timeout", "How long it may take until it streams; 1h when not given.");
        var command = new Command("add", "Makes a host a standby of the cluster; its agent makes the copy by itself.")
        {
            name, host, port, data, agent, http, log, domain, weight, noFailover, noWait, timeout, OperationCommand.Why,
            OperationCommand.DryRun,
            OperationCommand.Yes,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var at = parsed.GetRequiredValue(host);
            var request = new AddNodeRequest
            {
                Name = parsed.GetRequiredValue(name),
                Host = at,
                Port = parsed.GetValue(port),
                DataDirectory = parsed.GetRequiredValue(data),
                Agent = parsed.GetValue(agent) ?? new HostPort(at, NodeConfig.UsualAgentPort).ToString(),
                Http = parsed.GetValue(http) ?? new HostPort(at, NodeConfig.UsualHttpPort).ToString(),
                LogFile = parsed.GetRequiredValue(log),
                FailureDomain = parsed.GetRequiredValue(domain),
                Weight = parsed.GetValue(weight),
                NoFailover = parsed.GetValue(noFailover),
                Wait = !parsed.GetValue(noWait),
                Timeout = parsed.GetValue(timeout) ?? TimeSpan.FromHours(1),
                Why = parsed.GetRequiredValue(OperationCommand.Why),
                Actor = Caller.Name,
            };
            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken)).RunAsync(cancellationToken);
        });
        return command;
    }

    private static Command CreateRemove()
    {
        var name = new Argument<string>("name") { Description = "The node's name." };
        var stop = new Option<bool>("--stop-server") { Description = "Let its agent stop its server; else it goes on as it is." };
        var command = new Command("remove", "Takes a standby out of the cluster.")
        {
            name, stop, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new RemoveNodeRequest
            {
                Name = parsed.GetRequiredValue(name),
                StopServer = parsed.GetValue(stop),
                Why = parsed.GetRequiredValue(OperationCommand.Why),
                Actor = Caller.Name,
            };
            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken))
            {
                Question = $"Remove {request.Name} from {cluster.Name}?",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
