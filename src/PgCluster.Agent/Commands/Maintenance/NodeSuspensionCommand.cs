using System.CommandLine;
using System.Globalization;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster nodes suspend</c>, <c>pgcluster nodes handover</c> and <c>pgcluster nodes resume</c>.</summary>
internal static class NodeSuspensionCommand
{
    public static Command Create()
    {
        var node = new Argument<string>("node") { Description = "The node to take out of service." };
        var why = OperationCommand.WhyOption(null);
        var length = DurationOption.Create(
            "--for", "How long the node stays out of service, such as 30m. Default: until 'nodes resume'.");
        var drain =
            new Option<bool>("--drain")
            {
                Description = "Fail over if the node is the primary, and wait until its client sessions have ended."
            };
        var drainTimeout = DurationOption.Create("--drain-timeout", "How long to wait for client sessions to end. Default: 1m.");
        var force =
            new Option<bool>("--force") { Description = "Continue even if fewer synchronous standbys remain than are configured." };
        var command = new Command(
            "suspend", "Takes a node out of service, so that it is not promoted, used for reads, or chosen as a synchronous standby.")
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
                Summary = _ => MaintenanceText.Suspended(request.Node, operation.Details),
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
        var node = new Argument<string>("node") { Description = "The node to drain." };
        var why = OperationCommand.WhyOption("drain");
        var timeout = DurationOption.Create("--timeout", "The time limit for the whole operation. Default: 1m.");
        var force =
            new Option<bool>("--force") { Description = "Continue even if fewer synchronous standbys remain than are configured." };
        var command = new Command(
            "handover", "Drains a node so that it can be stopped: moves its role as primary or synchronous standby to another node.")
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
                    $"{request.Node} {(report.Outcome == OperationOutcome.Succeeded ? "was drained" : "was not drained")}",
            }.RunAsync(cancellationToken);
        });
        return command.Also("drain");
    }

    public static Command CreateResume()
    {
        var node = new Argument<string>("node") { Description = "The node to return to service." };
        var command = new Command("resume", "Returns a node to service.") { node };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var name = parsed.GetRequiredValue(node);
            if (DryRun.IsAsked(parsed))
            {
                var nodes = await cluster.GetNodesAsync(cancellationToken);
                name = Selection.Node([.. nodes.Select(n => n.Name)], name);
                return DryRun.Show(parsed, nodes.Single(n => n.Name == name).Suspended is null ? [] : [$"return {name} to service"]);
            }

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
        return command.WithDryRun();
    }
}
