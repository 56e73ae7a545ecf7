using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster node set</c>.</summary>
internal static class NodeSetCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("name") { Description = "The node's name." };
        var domain = new Option<string?>("--failure-domain") { Description = "Rack, zone or site; \"\" for none." };
        var weight = new Option<int?>("--weight") { Description = "Preference among equals; higher is taken first." };
        var noFailover = new Option<bool?>("--no-failover") { Description = "true: the node must never be promoted; false: it may." };
        var command = new Command("set", "Changes failure domain, weight or no_failover of a node, for the whole cluster.")
        {
            name, domain, weight, noFailover, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new SetNodeRequest
            {
                Name = parsed.GetRequiredValue(name),
                FailureDomain = parsed.GetValue(domain),
                Weight = parsed.GetValue(weight),
                NoFailover = parsed.GetValue(noFailover),
                Why = parsed.GetRequiredValue(OperationCommand.Why),
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            if (operation.Plan.HasNothingToDo && !parsed.GetValue(OperationCommand.DryRun))
            {
                Console.Error.WriteLine($"{request.Name} already has these settings");
                return ExitCodes.Done;
            }

            return await new OperationCommand(parsed, operation).RunAsync(cancellationToken);
        });
        return command;
    }
}
