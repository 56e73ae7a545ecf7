using System.CommandLine;
using PgCluster.Client.Pictures;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster top</c>.</summary>
internal static class TopCommand
{
    public static Command Create()
    {
        var once = new Option<bool>("--once") { Description = "Print the topology once as plain text, as when the output is redirected." };
        var interval = DurationOption.Create("--interval", "Time between two looks; 2s when not given.");
        var command = new Command(
            "top", "Shows nodes, lag, poolers and events live, until q is pressed. Changes nothing.") { once, interval };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                throw new PgClusterException(
                    Reason.InvalidArgument, "'top' prints no JSON: give --json to 'nodes', 'poolers' or 'watch --all'.");
            }

            await using var cluster = ConfigurationOptions.Open(parsed);
            var view = new LiveView(cluster, parsed.GetValue(interval));
            if (!parsed.GetValue(once) && !Console.IsOutputRedirected && !Console.IsInputRedirected
                && Environment.GetEnvironmentVariable("TERM") != "dumb")
            {
                // Console.Out shows control characters in place of sending them.
                await using var output = new StreamWriter(Console.OpenStandardOutput(), bufferSize: 1 << 14) { AutoFlush = true };
                var screen = new Screen(
                    output.Write, () => Console.KeyAvailable ? Console.ReadKey(intercept: true).KeyChar : null,
                    () => (Console.WindowWidth, Console.WindowHeight));
                await view.RunAsync(screen, cancellationToken);
            }
            else
            {
                Console.Out.WriteLine(string.Join('\n', await view.OnceAsync(cancellationToken)));
            }

            return ExitCodes.Done;
        });
        return command;
    }
}
