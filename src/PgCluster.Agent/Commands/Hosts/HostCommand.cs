using System.CommandLine;
using PgCluster.Hosts;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster host setup</c>.</summary>
internal static class HostCommand
{
    private const string UnitsConfigFile = HostTexts.ConfigFile;

    public static Command Create()
    {
        var node = new Option<string?>("--node")
        {
            Description = "The name of this host's node. Default: the host name.",
        };
        var followLogins = new Option<bool>("--follow-logins")
        {
            Description = "Let a new pooler follow the roles, databases and access rules of the primary.",
        };
        var orders = new Option<bool>("--orders") { Description = "Run the orders of a cmdlet from standard input.", Hidden = true };
        var setup = new Command("setup", $"Configures and starts etcd, PgBouncer and the agent from {UnitsConfigFile}. Safe to run again.")
        {
            node, followLogins, orders, OperationCommand.DryRun, OperationCommand.Yes,
        };
        setup.SetAction((parsed, cancellationToken) => LinuxOnly.RunAsync("host setup", async () =>
        {
            if (parsed.GetValue(orders))
            {
                // The orders run without the cancellation token, so that the end of the ssh session does not interrupt a change.
                var json = await Console.In.ReadToEndAsync(cancellationToken);
                await Console.Out.WriteLineAsync(await HostOrders.RunAsync(json, TimeProvider.System, CancellationToken.None));
                return ExitCodes.Done;
            }

            if (parsed.GetValue(ConfigurationOptions.ConfigFile) is { } file && Path.GetFullPath(file) != UnitsConfigFile)
            {
                throw new PgClusterException(
                    Reason.InvalidArgument, $"the systemd units read {UnitsConfigFile}; copy {file} there and omit --config-file");
            }

            var config = ConfigurationOptions.Load(parsed, UnitsConfigFile).Config;
            var host = new HostRoles(config, NodeOf(config, parsed.GetValue(node), Environment.MachineName));
            var operation = new HostSetup(host, parsed.GetValue(followLogins), Caller.Name, TimeProvider.System);
            await operation.PlanAsync(cancellationToken);
            return await new OperationCommand(parsed, operation) { MayBeEmpty = true }.RunAsync(cancellationToken);
        }));
        return new Command("host", "Sets up this host.") { setup };
    }

    /// <param name="given">The value of --node; null for none.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    internal static string NodeOf(ClusterConfig config, string? given, string hostName)
    {
        var name = config.NodeNamed(given ?? hostName);
        if (given is null && config.Nodes.All(node => node.Name != name))
        {
            var nodes = string.Join(", ", config.Nodes.Select(node => node.Name));
            throw new PgClusterException(
                Reason.NodeNotFound, $"no node has this host's name {hostName}; specify its node with --node (one of {nodes})")
            {
                Target = hostName,
            };
        }

        return config.Node(name).Name;
    }
}
