using System.CommandLine;
using System.Globalization;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

internal static class RepairCommand
{
    public static Command Create()
    {
        var node = new Argument<string>("node") { Description = "The node to repair." };
        var method = new Option<RepairMethod>("--method")
        {
            Description =
                "Follow repoints the standby, Rewind runs pg_rewind, and Clone takes a base backup. Default: Auto, the first that works."
        };
        var keep = new Option<bool>("--keep-copy")
        {
            Description = "Keep the diverged WAL, or a replaced data directory, next to the data directory."
        };
        var command = new Command("repair", "Rejoins a node as a standby of the primary, with a rewind or a base backup if necessary.")
        {
            node, method, keep, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new RepairRequest
            {
                Node = parsed.GetRequiredValue(node),
                Method = parsed.GetValue(method),
                KeepCopy = parsed.GetValue(keep),
                Why = parsed.GetValue(OperationCommand.Why)!,
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation)
            {
                MayBeEmpty = true,
                ShowPlan = (_, json) => Show(operation.Details, json),
                Question = operation.Details.Discards ? MaintenanceText.Repair(operation.Details) + ". Continue?" : null,
                Summary = report => $"{report.Outcome}: {Summary(operation.Details)}; {report.DurationSeconds:0.000} s.",
            }.RunAsync(cancellationToken);
        });
        return command;
    }

    private static void Show(RepairPlan plan, bool json)
    {
        if (json)
        {
            Output.Json(plan, OutputJson.Indented.RepairPlan);
            return;
        }

        OperationOutput.ShowPlan(plan.Operation, json);
        Console.Out.WriteLine();
        Console.Out.WriteLine(plan.Method is null ? $"{plan.Name}: {plan.Why}" : Summary(plan));
        if (plan.Method is not null)
        {
            Console.Out.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"divergence point: {plan.ForkLsn ?? "none"}; timeline: {plan.Timeline} ({plan.Upstream}: {plan.UpstreamTimeline}); "
                    + $"base backup size: {plan.CopyBytes?.ToString(CultureInfo.InvariantCulture) ?? "an unknown number of"} bytes"));
        }
    }

    private static string Summary(RepairPlan plan)
    {
        var bytes = plan.DiscardedBytes?.ToString(CultureInfo.InvariantCulture) ?? "an unknown number of";
        var range = plan.DiscardedFrom is null ? "" : $" ({plan.DiscardedFrom} to {plan.DiscardedTo})";
        return $"{plan.Method} {plan.Name} as a standby of {plan.Upstream}, because {plan.Why}; "
            + $"{bytes} bytes of its WAL are {(plan.KeepCopy ? "saved" : "discarded")}{range}";
    }
}
