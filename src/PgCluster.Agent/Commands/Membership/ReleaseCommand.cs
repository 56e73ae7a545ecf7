using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

internal static class ReleaseCommand
{
    public static Command Create()
    {
        var command = new Command(
            "release", "Ends the management of the cluster without a restart, so that another manager can take it over.")
        {
            OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new ReleaseRequest { Why = parsed.GetRequiredValue(OperationCommand.Why), Actor = Caller.Name };
            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken))
            {
                Question = $"{MembershipText.Release(cluster.Name)}?",
            }.RunAsync(cancellationToken);
        });
        return command;
    }
}
