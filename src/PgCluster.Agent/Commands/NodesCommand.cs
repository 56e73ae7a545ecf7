using System.CommandLine;
using System.Globalization;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster nodes</c> and its subcommands.</summary>
internal static class NodesCommand
{
    public static Command Create()
    {
        var command = new Command("nodes", "Lists and manages the nodes.")
        {
            NodeCommand.CreateAdd(), NodeCommand.CreateRemove(), NodeSetCommand.Create(), NodeWaitCommand.Create(),
            NodeSuspensionCommand.Create(), NodeSuspensionCommand.CreateHandover(), NodeSuspensionCommand.CreateResume(),
            RestartCommand.Create(), RepairCommand.Create(), NodeCancelCommand.Create(),
            NodeStartCommand.Create(), NodeStartCommand.CreateStop(),
        };
        return command.WithList("Lists the nodes with their role, state and replication lag.", async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var (nodes, suspension) = await cluster.GetNodesAndSuspensionAsync(cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(nodes, OutputJson.Indented.Nodes);
            }
            else
            {
                Show(nodes);
                foreach (var silent in nodes.Where(node => node.State == NodeState.Unreachable))
                {
                    Console.Error.WriteLine($"warning: {silent.Name} is unreachable: {silent.Evidence}");
                }

                if (suspension is not null)
                {
                    Console.Error.WriteLine($"warning: automatic failover is {suspension}");
                }
            }

            return ExitCodes.Done;
        }).Also("node");
    }

    internal static void Show(IEnumerable<ClusterNode> nodes) => Output.Table(
        ["Name", "Role", "Sync", "State", "Timeline", "LagBytes", "Address"],
        nodes.Select(n => (string[])
        [
            n.Name, n.Role.ToString(), n.SyncState.ToString(),
            n.State + (n.Suspended is null ? "" : ", suspended") + (n.PendingRestart ? ", restart pending" : "")
                + (n.Job is null ? "" : $", {n.Job}"),
            n.Timeline.ToString(CultureInfo.InvariantCulture),
            n.LagBytes?.ToString(CultureInfo.InvariantCulture) ?? "", string.Create(CultureInfo.InvariantCulture, $"{n.Host}:{n.Port}"),
        ]));
}
