using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

internal static class ActivityCommand
{
    public static Command Create() => new Command("activity", "Lists and stops the sessions on the servers.") { CreateStop() }
        .WithList("Lists the sessions on all nodes, beginning with those that block others.", async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var (sessions, errors, warnings) =
                await cluster.Activity.ListAsync(await cluster.GetNodeNamesAsync(cancellationToken), cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(sessions, OutputJson.Indented.Activity);
            }
            else
            {
                Output.Table(["Id", "User", "Client", "State", "Seconds", "Blocking", "BlockedBy", "Query"], sessions.Select(RowOf));
            }

            foreach (var warning in warnings.Concat(errors.Select(error => error.Message)))
            {
                Console.Error.WriteLine($"warning: {warning}");
            }

            return errors.Any() ? ExitCodes.Failed : ExitCodes.Done;
        });

    private static string[] RowOf(ServerActivity s) =>
    [
        s.Id, s.User ?? "", s.ClientAddress ?? "", s.State ?? "", $"{s.TransactionSeconds:0}", $"{s.Blocking}",
        string.Join(',', s.BlockedBy), s.Query?.ReplaceLineEndings(" ") ?? "",
    ];

    private static Command CreateStop()
    {
        var ids = new Argument<string[]>("id") { Description = "The ids of the sessions, or NODE:PID.", Arity = ArgumentArity.OneOrMore };
        var cancel = new Option<bool>("--cancel") { Description = "Cancel the current statement, and keep the session." };
        var force = new Option<bool>("--force") { Description = "Stop a session even if its transaction has changed since it was listed." };
        var command = new Command("stop", "Terminates sessions, which rolls back their transactions.")
        {
            ids, cancel, force, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new StopActivityRequest(
                parsed.GetRequiredValue(ids), parsed.GetValue(cancel), parsed.GetValue(force), parsed.GetValue(OperationCommand.Why)!,
                Caller.Name);
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation) { Question = $"{ActivityClient.Change(operation.Plan)}?" }
                .RunAsync(cancellationToken);
        });
        return command;
    }
}
