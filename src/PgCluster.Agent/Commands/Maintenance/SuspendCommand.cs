using System.CommandLine;
using System.Globalization;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster suspend</c> and <c>pgcluster resume</c>.</summary>
internal static class SuspendCommand
{
    public static Command Create()
    {
        var length = DurationOption.Create("--for", "How long maintenance mode lasts, such as 30m. At most 7 days.");
        length.Required = true;
        var why = OperationCommand.WhyOption(null);
        var force = new Option<bool>("--force") { Description = "Replace a suspension that another operator requested." };
        var command = new Command(
            "suspend", "Disables automatic failover for a set time (maintenance mode).") { length, why, force };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            if (DryRun.IsAsked(parsed))
            {
                var time = parsed.GetRequiredValue(length)!.Value;
                if (time < TimeSpan.FromSeconds(1) || time > Suspension.Longest)
                {
                    throw new PgClusterException(
                        Reason.InvalidArgument, $"--for must be between 1 second and {Suspension.Longest.Days} days");
                }

                await cluster.FindSuspensionAsync(Caller.Name, parsed.GetValue(force), cancellationToken);
                return DryRun.Show(parsed, $"disable automatic failover of {cluster.Name} for {DurationText.Format(time)}");
            }

            Show(
                await cluster.SuspendAsync(
                    parsed.GetRequiredValue(length)!.Value, parsed.GetRequiredValue(why), Caller.Name, parsed.GetValue(force),
                    cancellationToken),
                parsed.GetValue(ConfigurationOptions.Json), "suspended");
            return ExitCodes.Done;
        });
        return command.WithDryRun();
    }

    public static Command CreateResume()
    {
        var force = new Option<bool>("--force") { Description = "End a suspension that another operator requested." };
        var command = new Command("resume", "Ends maintenance mode and enables automatic failover again.") { force };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            if (DryRun.IsAsked(parsed))
            {
                var current = await cluster.FindSuspensionAsync(Caller.Name, parsed.GetValue(force), cancellationToken);
                return DryRun.Show(parsed, current is null ? [] : [$"end the maintenance mode of {cluster.Name}"]);
            }

            if (await cluster.ResumeAsync(Caller.Name, parsed.GetValue(force), cancellationToken) is { } ended)
            {
                Show(ended, parsed.GetValue(ConfigurationOptions.Json), "resumed; it was suspended");
            }

            return ExitCodes.Done;
        });
        return command.WithDryRun();
    }

    private static void Show(ClusterSuspension suspension, bool json, string what)
    {
        if (json)
        {
            Output.Json(suspension, OutputJson.Indented.ClusterSuspension);
        }
        else
        {
            Console.Out.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{suspension.Cluster} is {what} until {suspension.Until:u} by {suspension.Owner}: {suspension.Why}"));
        }
    }
}
