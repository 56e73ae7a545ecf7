using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster nodes start</c> and <c>pgcluster nodes stop</c>.</summary>
internal static class NodeStartCommand
{
    public static Command Create()
    {
        var nodes = new Argument<string[]>("node") { Description = "The nodes to start.", Arity = ArgumentArity.OneOrMore };
        var timeout = DurationOption.Create("--timeout", "How long to wait until PostgreSQL accepts connections. Default: 10m.");
        var command = new Command("start", "Starts PostgreSQL on nodes where it is down. The cluster need not have a primary.")
        {
            nodes, timeout, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new StartRequest(
                parsed.GetRequiredValue(nodes), parsed.GetValue(timeout) ?? StartRequest.DefaultTimeout,
                parsed.GetValue(OperationCommand.Why)!, Caller.Name);
            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken)) { MayBeEmpty = true }
                .RunAsync(cancellationToken);
        });
        return command;
    }

    public static Command CreateStop()
    {
        var node = new Argument<string>("node") { Description = "The node to stop." };
        var why = OperationCommand.WhyOption("shutdown");
        var drain = DurationOption.Create("--drain-timeout", "How long to wait for client sessions to end. Default: 1m.");
        var force = new Option<bool>("--force") { Description = "Continue even if fewer synchronous standbys remain than are configured." };
        var command = new Command("stop", "Drains a node and shuts down PostgreSQL. For the primary, a planned failover runs first.")
        {
            node, why, drain, force, OperationCommand.DryRun, OperationCommand.Yes,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new NodeSuspensionRequest
            {
                Node = parsed.GetRequiredValue(node),
                Drain = true,
                ShutDown = true,
                DrainTimeout = parsed.GetValue(drain) ?? TimeSpan.FromMinutes(1),
                Force = parsed.GetValue(force),
                Why = parsed.GetValue(why)!,
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation)
            {
                MayBeEmpty = true,
                Question = operation.Plan.To is null ? null : $"{MaintenanceText.Stop(operation.Plan, request.Node)}?",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
