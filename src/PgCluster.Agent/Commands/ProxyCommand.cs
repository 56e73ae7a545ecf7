using System.CommandLine;
using PgCluster.Agent.Hosting;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster proxy --pooler NAME</c>.</summary>
internal static class ProxyCommand
{
    public static Command Create()
    {
        var pooler =
            new Option<string>("--pooler") { Description = "The name of this host's pooler in the configuration.", Required = true };
        return DaemonCommand.Create(
            new Command(
                "proxy", "Runs a proxy, which keeps one PgBouncer pointed to the primary. The proxy carries no client traffic.") { pooler },
            (parsed, loaded, rehearses, cancellationToken) =>
                ProxyHost.RunAsync(loaded, parsed.GetRequiredValue(pooler), rehearses, cancellationToken));
    }
}
