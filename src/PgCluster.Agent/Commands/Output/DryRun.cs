using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>--dry-run</c> for a change that is a single step, and so has no plan to print.</summary>
internal static class DryRun
{
    /// <summary>Adds the two options of every command that changes something.</summary>
    public static Command WithDryRun(this Command command)
    {
        command.Options.Add(OperationCommand.DryRun);
        command.Options.Add(OperationCommand.Yes);
        return command;
    }

    public static bool IsAsked(ParseResult parsed) => parsed.GetValue(OperationCommand.DryRun);

    /// <summary>Prints the changes and returns the exit code.</summary>
    /// <param name="changes">Each completes "would …". Empty if there is nothing to do.</param>
    public static int Show(ParseResult parsed, params IReadOnlyList<string> changes)
    {
        if (parsed.GetValue(ConfigurationOptions.Json))
        {
            Output.Json(new DryRunOutput(changes), OutputJson.Indented.DryRunOutput);
        }
        else
        {
            Console.Out.WriteLine(
                changes.Count == 0 ? "dry run: nothing to do" : string.Join('\n', changes.Select(change => $"dry run: would {change}")));
        }

        return ExitCodes.Done;
    }
}

/// <summary>The JSON of a dry run without a plan.</summary>
/// <param name="Changes">Empty if there is nothing to do.</param>
internal sealed record DryRunOutput(IReadOnlyList<string> Changes);
