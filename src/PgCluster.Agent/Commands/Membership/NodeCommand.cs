using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster nodes add</c> and <c>pgcluster nodes remove</c>.</summary>
internal static class NodeCommand
{
    public static Command CreateAdd()
    {
        var name = new Argument<string>("name") { Description = "The new node's name." };
        var host = new Option<string>("--host")
        {
            Description = "The host name or address at which the other nodes and the poolers reach its PostgreSQL server.",
            Required = true
        };
        var port = new Option<int>("--port") { Description = "The PostgreSQL port.", DefaultValueFactory = _ => 5432 };
        var data = new Option<string>("--data-directory")
        {
            Description = "The data directory on that host. It must be missing, empty, or belong to this cluster.",
            Required = true
        };
        var agent =
            new Option<string?>("--agent") { Description = "The agent's gRPC address, as host:port. Default: port 8432 on --host." };
        var http = new Option<string?>("--http")
        {
            Description = "The agent's address for health checks and metrics, as host:port. Default: port 8433 on --host."
        };
        var log =
            new Option<string>("--log-file") { Description = "The file that receives PostgreSQL's output.", DefaultValueFactory = _ => "" };
        var site = new Option<string?>("--site") { Description = "The node's site. A new name creates the second site." };
        var domain =
            new Option<string>("--failure-domain") { Description = "The node's rack or zone.", DefaultValueFactory = _ => "" };
        var weight =
            new Option<int>("--weight") { Description = "The node's priority among otherwise equal candidates. A higher weight wins." };
        var noFailover = new Option<bool>("--no-failover") { Description = "Never promote this node." };
        var noWait = new Option<bool>("--no-wait") { Description = "Do not wait until the node is streaming." };
        var timeout = DurationOption.Create("--timeout", "How long to wait until the node is streaming. Default: 1h.");
        var command = new Command("add", "Adds a standby to the cluster. The node's agent takes the base backup.")
        {
            name, host, port, data, agent, http, log, site, domain, weight, noFailover, noWait, timeout, OperationCommand.Why,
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
                Site = parsed.GetValue(site),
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

    public static Command CreateRemove()
    {
        var name = new Argument<string>("node") { Description = "The node's name." };
        var stop = new Option<bool>("--stop-server") { Description = "Also stop PostgreSQL on the node. By default it keeps running." };
        var command = new Command("remove", "Removes a standby from the cluster.")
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
                Question = $"{MembershipText.Remove(cluster.Name, request.Name)}?",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
