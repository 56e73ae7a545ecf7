using System.CommandLine;
using System.Globalization;

namespace PgCluster.Agent.Commands;

internal static class QuorumCommand
{
    public static Command Create()
    {
        var command = new Command("quorum", "Lists the health observers and their votes. Exits with code 1 if too few are reporting.");
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var quorum = await cluster.GetQuorumAsync(cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(quorum, OutputJson.Indented.QuorumStatus);
            }
            else
            {
                Output.Table(
                    ["Observer", "Votes", "Present", "AgeSeconds", "SeesHealthy", "Detail"],
                    quorum.Observers.Select(o => (string[])
                    [
                        o.Name, o.Votes ? "yes" : "no", o.Present ? "yes" : "no",
                        o.AgeSeconds?.ToString("0.0", CultureInfo.InvariantCulture) ?? "",
                        string.Join(' ', o.SeesHealthy), o.Evidence,
                    ]));
                Console.Out.WriteLine(string.Create(
                    CultureInfo.InvariantCulture,
                    $"{(quorum.HasQuorum ? "quorum" : "no quorum")}: {quorum.Present.Count} of {quorum.Voters.Count} observers "
                        + $"are reporting, "
                        + $"{quorum.Needed} are needed"));
            }

            return quorum.HasQuorum ? ExitCodes.Done : ExitCodes.Failed;
        });
        return command;
    }
}
