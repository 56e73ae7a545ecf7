using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster initialize</c>.</summary>
internal static class InitializeCommand
{
    public static Command Create()
    {
        var isNew = new Option<bool>("--new") { Description = "Make a new cluster: initdb on one node, copies on the others." };
        var primary = new Option<string>("--primary")
        {
            Description = "With --new: the node whose server is made first; else the one of the highest weight.",
            DefaultValueFactory = _ => ""
        };
        var locale = new Option<string>("--locale")
        {
            Description = "With --new: the locale, as initdb takes it.",
            DefaultValueFactory = _ => new InitializeRequest().Locale
        };
        var encoding = new Option<string>("--encoding")
        {
            Description = "With --new: the encoding, as initdb takes it.",
            DefaultValueFactory = _ => new InitializeRequest().Encoding
        };
        var command = new Command(
            "initialize", "Takes a streaming cluster under management, without a restart of any server; or makes a new one.")
        {
            isNew, primary, locale, encoding, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new InitializeRequest
            {
                New = parsed.GetValue(isNew),
                Primary = parsed.GetRequiredValue(primary),
                Locale = parsed.GetRequiredValue(locale),
                Encoding = parsed.GetRequiredValue(encoding),
                Why = parsed.GetRequiredValue(OperationCommand.Why),
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation)
            {
                Question = request.New
                    ? $"Make {cluster.Name} with primary {operation.Plan.To}?"
                    : $"Take {cluster.Name} with primary {operation.Plan.To} under management?",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
