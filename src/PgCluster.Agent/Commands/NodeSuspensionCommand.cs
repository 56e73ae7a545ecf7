using System.CommandLine;
using System.Globalization;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster nodes suspend</c>, <c>pgcluster nodes handover</c> and <c>pgcluster nodes resume</c>.</summary>
internal static class NodeSuspensionCommand
{
    public static Command Create()
    {
        var node = new Argument<string>("node") { Description = "The node to take out of service." };
        var why = new Option<string>("--why") { Description = "Why; others are told.", Required = true };
        var length = DurationOption.Create(
            "--for", "For how long, for example 30m; it ends by itself then. Without it only resume ends it.");
        var drain =
            new Option<bool>("--drain") { Description = "Move the primary away from it, and wait until no client session is left on it." };
        var drainTimeout = DurationOption.Create("--drain-timeout", "How long to wait for the sessions; 1m when not given.");
        var force =
            new Option<bool>("--force") { Description = "Go on although commits will wait for fewer standbys than the policy asks for." };
        var command = new Command("suspend", "Takes a node out of service: never promoted, not read from, no commit waits for it.")
        {
            node, why, length, drain, drainTimeout, force, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new NodeSuspensionRequest
            {
                Node = parsed.GetRequiredValue(node),
                Length = parsed.GetValue(length),
                Drain = parsed.GetValue(drain),
                DrainTimeout = parsed.GetValue(drainTimeout) ?? TimeSpan.FromMinutes(1),
                Force = parsed.GetValue(force),
                Why = parsed.GetRequiredValue(why),
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation)
            {
                Summary = _ =>
                    $"{request.Node} {(operation.Details is { } suspension ? $"is {suspension}" : "was not taken out of service")}",
                ShowJson = (report, _) =>
                {
                    if (operation.Details is { } suspension)
                    {
                        Output.Json(suspension, OutputJson.Indented.NodeSuspension);
                    }
                    else
                    {
                        Output.Json(report, OutputJson.Indented.OperationReport);
                    }
                },
            }.RunAsync(cancellationToken);
        });
        return command;
    }

    public static Command CreateHandover()
    {
        var node = new Argument<string>("node") { Description = "The node that hands over." };
        var why = new Option<string>("--why") { Description = "Why; others are told.", DefaultValueFactory = _ => "handover" };
        var timeout = DurationOption.Create("--timeout", "How long all of it may take; 1m when not given.");
        var force =
            new Option<bool>("--force") { Description = "Go on although commits will wait for fewer standbys than the policy asks for." };
        var command = new Command("handover", "Gives a node's role to the best other one, the primary's too, so that it can be stopped.")
        {
            node, why, timeout, force, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new NodeSuspensionRequest
            {
                Node = parsed.GetRequiredValue(node),
                HandsOver = true,
                Limit = parsed.GetValue(timeout) ?? TimeSpan.FromMinutes(1),
                Force = parsed.GetValue(force),
                Why = parsed.GetValue(why)!,
                Actor = Caller.Name,
            };
            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken))
            {
                MayBeEmpty = true,
                Summary = report =>
                    $"{request.Node} {(report.Outcome == OperationOutcome.Succeeded ? "has handed over" : "has not handed over")}",
            }.RunAsync(cancellationToken);
        });
        return command;
    }

    public static Command CreateResume()
    {
        var node = new Argument<string>("node") { Description = "The node to put back." };
        var command = new Command("resume", "Puts a node back into service.") { node };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var name = parsed.GetRequiredValue(node);
            if (await cluster.ResumeNodeAsync(name, Caller.Name, cancellationToken) is { } ended)
            {
                if (parsed.GetValue(ConfigurationOptions.Json))
                {
                    Output.Json(ended, OutputJson.Indented.NodeSuspension);
                }
                else
                {
                    Console.Out.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{name} is in service again; it was {ended}"));
                }
            }

            return ExitCodes.Done;
        });
        return command;
    }
}
