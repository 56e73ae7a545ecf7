using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster node cancel NAME [ID]</c>.</summary>
internal static class NodeCancelCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("node") { Description = "The node's name." };
        var id = new Argument<string?>("id")
        {
            Description = "The job ID that 'pgcluster nodes' shows. Default: the running job.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("cancel", "Cancels the start, rewind or base backup that is running on a node.") { name, id };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var node = parsed.GetRequiredValue(name);
            var job = await cluster.FindJobAsync(node, parsed.GetValue(id), cancellationToken);
            if (DryRun.IsAsked(parsed))
            {
                return DryRun.Show(parsed, job is null ? [] : [$"cancel the job on {node}: {job}"]);
            }

            if (job is null)
            {
                Console.Error.WriteLine($"no job is running on {node}");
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
        return command.WithDryRun();
    }
}
