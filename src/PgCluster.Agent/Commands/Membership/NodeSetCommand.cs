using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster node set</c>.</summary>
internal static class NodeSetCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("node") { Description = "The node's name." };
        var site = new Option<string?>("--site") { Description = "The standby's site." };
        var domain = new Option<string?>("--failure-domain") { Description = "The node's rack or zone. An empty string clears it." };
        var weight =
            new Option<int?>("--weight") { Description = "The node's priority among otherwise equal candidates. A higher weight wins." };
        var noFailover =
            new Option<bool?>("--no-failover") { Description = "With true, the node is never promoted. With false, it may be." };
        var noSync = new Option<bool?>("--no-sync") { Description = "With true, the node is never a synchronous standby." };
        var priority = new Option<int?>("--sync-priority") { Description = "The priority as a synchronous standby. A higher one wins." };
        var upstreams = new Option<string?>("--replicate-from")
        {
            Description = "The nodes to stream from instead of the primary, separated by commas. An empty string ends the cascade.",
        };
        var cloneFrom = new Option<bool?>("--clone-from") { Description = "With true, other nodes take their base backups from this one." };
        var noReads = new Option<bool?>("--no-load-balance") { Description = "With true, the standby serves no load-balanced reads." };
        var tags = new Option<string?>("--tags") { Description = "The node's labels as name=value, separated by commas." };
        var command = new Command("set", "Changes a node's options for failovers, replication and reads in etcd.")
        {
            name, site, domain, weight, noFailover, noSync, priority, upstreams, cloneFrom, noReads, tags,
            OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new SetNodeRequest
            {
                Name = parsed.GetRequiredValue(name),
                Site = parsed.GetValue(site),
                FailureDomain = parsed.GetValue(domain),
                Weight = parsed.GetValue(weight),
                NoFailover = parsed.GetValue(noFailover),
                NoSync = parsed.GetValue(noSync),
                SyncPriority = parsed.GetValue(priority),
                ReplicateFrom = Split(parsed.GetValue(upstreams)),
                CloneFrom = parsed.GetValue(cloneFrom),
                NoLoadBalance = parsed.GetValue(noReads),
                Tags = Split(parsed.GetValue(tags)),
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

    private static string[]? Split(string? list) =>
        list?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
}
