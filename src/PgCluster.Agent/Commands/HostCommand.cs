using System.CommandLine;
using PgCluster.Adapters.Hosts;
using PgCluster.Engine.Rules;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster host setup</c>.</summary>
internal static class HostCommand
{
    private const string UnitsConfigFile = "/etc/pgcluster/cluster.toml";

    public static Command Create()
    {
        var node = new Option<string>("--node")
        {
            Description = "Name of the node that this host is. The default is the host name.",
            DefaultValueFactory = _ => Environment.MachineName,
        };
        var setup = new Command("setup", $"Configures and starts etcd, PgBouncer and the agent from {UnitsConfigFile}. It can be repeated.")
        {
            node, OperationCommand.DryRun, OperationCommand.Yes,
        };
        setup.SetAction((parsed, cancellationToken) => LinuxOnly.RunAsync("host setup", async () =>
        {
            if (parsed.GetValue(ConfigurationOptions.ConfigFile) is { } file && Path.GetFullPath(file) != UnitsConfigFile)
            {
                throw new PgClusterException(
                    Reason.InvalidArgument, $"the units read {UnitsConfigFile}; copy {file} there and omit --config-file");
            }

            var config = ConfigurationOptions.Load(parsed, UnitsConfigFile).Config;
            var host = new HostRoles(config, config.Node(config.NodeNamed(parsed.GetRequiredValue(node))));
            var operation = new HostSetup(host, Caller.Name, TimeProvider.System);
            await operation.PlanAsync(cancellationToken);
            return await new OperationCommand(parsed, operation) { MayBeEmpty = true }.RunAsync(cancellationToken);
        }));
        return new Command("host", "Sets up this host.") { setup };
    }
}
