using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster failover</c>.</summary>
internal static class FailoverCommand
{
    public static Command Create()
    {
        var target = new Option<string?>("--target") { Description = "The node to promote; else the best candidate." };
        var force = new Option<bool>("--force")
        {
            Description = "Go on although the primary is gone, or a node that takes no part does not answer."
        };
        var allowLoss =
            new Option<bool>("--allow-data-loss") { Description = "Go on although nobody can vouch for every acknowledged commit." };
        var policy =
            new Option<BlockerPolicy>("--blocker-policy") { Description = "What to do with transactions that keep a pooler from pausing." };
        var measure = new Option<int>("--measure") { Description = "Run this many writers meanwhile and report the gap they saw." };
        var uri = new Option<string?>("--uri")
        {
            Description = "libpq URI the writers use; else the first application pooler of the configuration."
        };
        var command = new Command("failover", "Moves the primary role to another node.")
        {
            target, force, allowLoss, policy, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes, measure, uri
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new FailoverRequest
            {
                Target = parsed.GetValue(target),
                Force = parsed.GetValue(force),
                AllowDataLoss = parsed.GetValue(allowLoss),
                BlockerPolicy = parsed.GetValue(policy),
                Why = parsed.GetValue(OperationCommand.Why)!,
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation)
            {
                Question = $"Move the primary of {cluster.Name} from {operation.Plan.From ?? "nobody"} to {operation.Plan.To}?",
                Writers = parsed.GetValue(measure) is > 0 and var writers
                    ? () => new() { Uri = parsed.GetValue(uri) ?? cluster.ClientUri, Writers = writers }
                    : null,
                ShowJson = (report, gap) => Output.Json(new MoveOutput(report, gap), OutputJson.Indented.MoveOutput),
                Summary = report =>
                    $"{report.Outcome}: the primary is {report.NewPrimary}, it was {report.OldPrimary}; "
                        + $"{report.DurationSeconds:0.000} s in all, clients were paused for {report.PausedSeconds ?? 0:0.000} s.",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
