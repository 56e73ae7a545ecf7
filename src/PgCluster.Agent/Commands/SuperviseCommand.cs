using System.CommandLine;
using PgCluster.Agent.Hosting;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster supervise --node NAME</c>.</summary>
internal static class SuperviseCommand
{
    public static Command Create()
    {
        var node = new Option<string>("--node") { Description = "The name of this host's node.", Required = true };
        return DaemonCommand.Create(
            new Command("supervise", "Runs the agent, which starts, stops and monitors one PostgreSQL server.") { node },
            (parsed, loaded, rehearses, cancellationToken) =>
            {
                var name = parsed.GetRequiredValue(node);
                return rehearses || loaded.Config.Notifications.Count == 0
                    ? SuperviseAsync()
                    : NotifierHost.BesideAsync(loaded.Config, name, SuperviseAsync);

                Task<int> SuperviseAsync() => SuperviseHost.RunAsync(loaded, name, rehearses, cancellationToken);
            });
    }
}
