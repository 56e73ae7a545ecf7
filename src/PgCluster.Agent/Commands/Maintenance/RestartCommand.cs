using System.CommandLine;

namespace PgCluster.Agent.Commands;

internal static class RestartCommand
{
    public static Command Create()
    {
        var nodes = Selection.NodesArgument();
        var pending = new Option<bool>("--pending") { Description = "Restart only nodes whose changed settings require a restart." };
        var command = new Command("restart", "Restarts PostgreSQL one node at a time. The primary is restarted last, without a failover.")
        {
            nodes, pending, ScheduleCommand.At, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new RestartRequest
            {
                Nodes = parsed.GetValue(nodes) is { Length: > 0 } names ? names : null,
                PendingOnly = parsed.GetValue(pending),
                Why = parsed.GetValue(OperationCommand.Why)!,
                Actor = Caller.Name,
            };
            if (parsed.GetValue(ScheduleCommand.At) is { } at)
            {
                var planned = await cluster.Schedule.PlanAsync(request, at, cancellationToken);
                return await ScheduleCommand.AddAsync(parsed, cluster, planned, cancellationToken);
            }

            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken))
            {
                MayBeEmpty = true,
                Summary = report =>
                    $"{report.Outcome}: restarted {report.DoneOn(StepNames.Restart)}; {report.DurationSeconds:0.000} s in total, "
                        + $"clients were paused for {report.PausedSeconds ?? 0:0.000} s.",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
