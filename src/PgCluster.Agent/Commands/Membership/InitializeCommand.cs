using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

internal static class InitializeCommand
{
    public static Command Create()
    {
        var isNew =
            new Option<bool>("--new") { Description = "Create a new cluster: run initdb on one node and take base backups on the others." };
        var replace = new Option<bool>("--replace")
        {
            Description = "Adopt servers that have a new system identifier, after a restore or pg_upgrade, in place of those on record.",
        };
        var fromPatroni = new Option<bool>("--from-patroni")
        {
            Description =
                "Take the cluster over from the Patroni at patroni.urls: pause it, and wait until you have stopped it on every node.",
        };
        var primary = new Option<string>("--primary")
        {
            Description = "With --new: the first primary. Default: the node with the highest weight.",
            DefaultValueFactory = _ => ""
        };
        var locale = new Option<string>("--locale")
        {
            Description = "With --new: the locale to pass to initdb.",
            DefaultValueFactory = _ => new InitializeRequest().Locale
        };
        var encoding = new Option<string>("--encoding")
        {
            Description = "With --new: the encoding to pass to initdb.",
            DefaultValueFactory = _ => new InitializeRequest().Encoding
        };
        var command = new Command(
            "initialize", "Adopts a running primary and its standbys without a restart, or creates a new cluster with --new.")
        {
            isNew, replace, fromPatroni, primary, locale, encoding,
            OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new InitializeRequest
            {
                New = parsed.GetValue(isNew),
                Replace = parsed.GetValue(replace),
                FromPatroni = parsed.GetValue(fromPatroni),
                Primary = parsed.GetRequiredValue(primary),
                Locale = parsed.GetRequiredValue(locale),
                Encoding = parsed.GetRequiredValue(encoding),
                Why = parsed.GetRequiredValue(OperationCommand.Why),
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);
            return await new OperationCommand(parsed, operation) { Question = $"{MembershipText.Initialize(operation.Plan, request)}?" }
                .RunAsync(cancellationToken);
        });
        return command;
    }
}
