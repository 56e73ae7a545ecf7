using System.CommandLine;
using PgCluster.Agent.Daemons;
using PgCluster.Playground;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster playground up|down|list</c>.</summary>
internal static class PlaygroundCommand
{
    public static Command Create()
    {
        var name = new Option<string>("--name")
        {
            Description = "The playground's name.",
            DefaultValueFactory = _ => new PlaygroundOptions().Name
        };
        var manager = new Option<ClusterManager>("--manager")
        {
            Description = "The cluster manager. Pacemaker runs each node in its own namespaces and requires root.",
            DefaultValueFactory = _ => ClusterManager.Native,
        };
        var nodes =
            new Option<int>("--nodes")
            {
                Description = "The number of PostgreSQL servers.",
                DefaultValueFactory = _ => new PlaygroundOptions().Nodes
            };
        var members =
            new Option<int?>("--etcd-members") { Description = "The number of etcd members: 1, 3 or 5. Default: 1, or 3 with Pacemaker." };
        var settings = new Option<string[]>("--set")
        {
            Description = "Set a configuration option, such as leader.ttl=3s. Can be repeated."
        };
        var tls =
            new Option<bool>("--tls") { Description = "Require client certificates for etcd and the agents. Use this on a shared host." };
        var up = new Command(
            "up", "Creates a complete cluster on this host. The cluster keeps running after the command exits.")
        {
            name, manager, nodes, members, tls, settings
        };
        up.SetAction((parsed, cancellationToken) => LinuxOnly.RunAsync("playground", async () =>
        {
            var options = new PlaygroundOptions
            {
                Name = parsed.GetRequiredValue(name),
                Manager = parsed.GetValue(manager),
                Nodes = parsed.GetValue(nodes),
                EtcdMembers = parsed.GetValue(members),
                Tls = parsed.GetValue(tls),
                Settings = ReadSettings(parsed.GetValue(settings) ?? []),
                AgentExecutable = OwnProgram.Path,
            };
            Show(
                [await new PlaygroundManager().CreateAsync(options, Progress, cancellationToken)],
                parsed.GetValue(ConfigurationOptions.Json), single: true);
            return ExitCodes.Done;
        }));

        var down = new Command("down", "Stops a playground's processes and deletes its files.") { name };
        down.SetAction((parsed, cancellationToken) => LinuxOnly.RunAsync("playground", async () =>
        {
            await new PlaygroundManager().RemoveAsync(parsed.GetRequiredValue(name), Progress, cancellationToken);
            return ExitCodes.Done;
        }));

        var list = new Command("list", "Lists the playgrounds on this host.");
        list.SetAction((parsed, cancellationToken) => LinuxOnly.RunAsync("playground", async () =>
        {
            Show(await new PlaygroundManager().ListAsync(cancellationToken), parsed.GetValue(ConfigurationOptions.Json), single: false);
            return ExitCodes.Done;
        }));
        return new Command("playground", "A whole cluster on this machine, for demos and tests.") { up, down, list };
    }

    /// <summary>What --set says; of an option that is given twice the last value.</summary>
    internal static Dictionary<string, string> ReadSettings(IEnumerable<string> settings)
    {
        var read = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var setting in settings)
        {
            read[setting.Split('=', 2)[0]] = setting.Split('=', 2) is [_, var value]
                ? value
                : throw new PgClusterException(Reason.InvalidArgument, $"--set {setting} has no value; expected option=value");
        }

        return read;
    }

    private static IProgress<string> Progress { get; } = new StandardError();

    private static void Show(IReadOnlyList<PlaygroundInfo> playgrounds, bool json, bool single)
    {
        if (json && single)
        {
            Output.Json(playgrounds[0], OutputJson.Indented.PlaygroundInfo);
            return;
        }

        if (json)
        {
            Output.Json(playgrounds, OutputJson.Indented.Playgrounds);
            return;
        }

        foreach (var playground in playgrounds)
        {
            Output.Table(["What", "Detail"],
            [
                ["playground", $"{playground.Name}{(playground.Running ? "" : " (some processes are not running)")} in {playground.Path}"],
                ["config", playground.ConfigFile],
                ["clients", playground.ClientUri],
                ["etcd", string.Join(" ", playground.EtcdEndpoints)],
                .. playground.Servers.Select(s => (string[])[s.Name, $"{s.Uri} pid {s.Pid} agent {s.Agent} {s.Http} {s.DataDirectory}"]),
                .. playground.Poolers.Select(p => (string[])["pooler " + p.Name, $"{p.Uri} pid {p.Pid}"]),
            ]);
        }
    }

    /// <summary>Writes at once and in order, which <see cref="Progress{T}"/> does not promise.</summary>
    private sealed class StandardError : IProgress<string>
    {
        public void Report(string value) => Console.Error.WriteLine(value);
    }
}
