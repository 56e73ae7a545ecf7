using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster node set</c>.</summary>
internal static class NodeSetCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("node") { Description = "The node's name." };
        var domain = new Option<string?>("--failure-domain") { Description = "The node's rack, zone or site. An empty string clears it." };
        var weight =
            new Option<int?>("--weight") { Description = "The node's priority among otherwise equal candidates. A higher weight wins." };
        var noFailover =
            new Option<bool?>("--no-failover") { Description = "With true, the node is never promoted. With false, it may be." };
        var command = new Command("set", "Changes a node's failure domain, weight or no_failover setting in etcd.")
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
