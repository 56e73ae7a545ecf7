using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster attach [ID]</c>.</summary>
internal static class AttachCommand
{
    public static Command Create()
    {
        var id = new Argument<string?>("id")
        {
            Description = "The ID of the operation, which may have finished. Default: the operation that is running.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("attach", "Waits for a planned failover, restart or drain that an agent runs, and shows its report.")
        {
            id
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var json = parsed.GetValue(ConfigurationOptions.Json);
            if (await cluster.WaitForOperationAsync(parsed.GetValue(id), _ => new StepPrinter(json), cancellationToken) is not { } report)
            {
                Console.Error.WriteLine("no operation is running");
                return ExitCodes.Done;
            }

            if (json)
            {
                Output.Json(report, OutputJson.Indented.OperationReport);
            }
            else
            {
                OperationOutput.ShowSteps(report);
                Console.Out.WriteLine($"{report.Outcome}: {report.Kind} by {report.Actor}.");
                OperationOutput.ShowError(report);
            }

            return ExitCodes.Of(report);
        });
        return command;
    }
}
