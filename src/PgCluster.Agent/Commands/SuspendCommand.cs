using System.CommandLine;
using System.Globalization;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster suspend</c> and <c>pgcluster resume</c>.</summary>
internal static class SuspendCommand
{
    public static Command Create()
    {
        var length = DurationOption.Create("--for", "For how long, for example 30m; it ends by itself then.");
        length.Required = true;
        var why = new Option<string>("--why") { Description = "Why; others are told.", Required = true };
        var force = new Option<bool>("--force") { Description = "Take the place of a suspension that somebody else has asked for." };
        var command = new Command(
            "suspend", "Keeps a lost primary from being replaced without a person, for a while.") { length, why, force };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            Show(
                await cluster.SuspendAsync(
                    parsed.GetRequiredValue(length)!.Value, parsed.GetRequiredValue(why), Caller.Name, parsed.GetValue(force),
                    cancellationToken),
                parsed.GetValue(ConfigurationOptions.Json), "suspended");
            return ExitCodes.Done;
        });
        return command;
    }

    public static Command CreateResume()
    {
        var force = new Option<bool>("--force") { Description = "End a suspension that somebody else has asked for." };
        var command = new Command("resume", "Ends a suspension early.") { force };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            if (await cluster.ResumeAsync(Caller.Name, parsed.GetValue(force), cancellationToken) is { } ended)
            {
                Show(ended, parsed.GetValue(ConfigurationOptions.Json), "resumed; it was suspended");
            }

            return ExitCodes.Done;
        });
        return command;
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
