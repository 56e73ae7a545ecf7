using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

internal static class CheckCommand
{
    public static Command Create()
    {
        var include = new Option<string[]>("--check") { Description = "Report only this check. Can be repeated, and can have wildcards." };
        var exclude = new Option<string[]>("--exclude-check") { Description = "Omit this check. Can be repeated, and can have wildcards." };
        var command = new Command(
            "check",
            "Checks the cluster's health and its readiness for a failover. Exits with code 1 if a check fails.") { include, exclude };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var checks = await cluster.CheckSelectedAsync(parsed.GetValue(include), parsed.GetValue(exclude), cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(checks, OutputJson.Indented.Checks);
            }
            else
            {
                Output.Table(["Check", "Status", "Detail"], checks.Select(c => (string[])[c.Name, c.Status.ToString(), DetailOf(c)]));
            }

            return ClusterConnection.IsSound(checks) ? ExitCodes.Done : ExitCodes.Failed;
        });
        return command;
    }

    private static string DetailOf(PreflightCheck check) =>
        $"{(check.CausedBy is null ? "" : "as a consequence, ")}{check.Evidence}{(check.Remedy.Length > 0 ? $" -- {check.Remedy}" : "")}";
}
