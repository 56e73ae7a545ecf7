using System.CommandLine;
using System.Globalization;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster nodes [suspend|handover|resume NAME]</c>.</summary>
internal static class NodesCommand
{
    public static Command Create()
    {
        var command = new Command("nodes", "Lists the nodes with their role, state and replication lag.")
        {
            NodeSuspensionCommand.Create(), NodeSuspensionCommand.CreateHandover(), NodeSuspensionCommand.CreateResume()
        };
        command.SetAction(async (parsed, cancellationToken) =>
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
                if (suspension is not null)
                {
                    Console.Error.WriteLine($"warning: automatic failover is {suspension}");
                }
            }

            return ExitCodes.Done;
        });
        return command;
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
