using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster node cancel NAME [ID]</c>.</summary>
internal static class NodeCancelCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("name") { Description = "The node." };
        var id = new Argument<string?>("id")
        {
            Description = "The id of the job, as 'pgcluster nodes' shows it; whichever job runs when not given.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("cancel", "Cancels the start, rewind or base backup that runs on a node.") { name, id };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var node = parsed.GetRequiredValue(name);
            if (await cluster.FindJobAsync(node, parsed.GetValue(id), cancellationToken) is not { } job)
            {
                Console.Error.WriteLine($"no job runs on {node}");
                return ExitCodes.Done;
            }

            await cluster.CancelJobAsync(node, job.Id, Caller.Name, cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(job, OutputJson.Indented.NodeJob);
            }
            else
            {
                Console.Out.WriteLine($"cancelled on {node}: {job}");
            }

            return ExitCodes.Done;
        });
        return command;
    }
}
