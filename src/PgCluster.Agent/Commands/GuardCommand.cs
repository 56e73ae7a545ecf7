using PgCluster.Adapters.Guard;
using PgCluster.Agent.Daemons;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster guard DATA_DIRECTORY</c>: the software watchdog. Only an agent starts it, so the help omits it.</summary>
internal static class GuardCommand
{
    public const string Name = "guard";

    /// <summary>The command line that starts this program as the software watchdog, without the data directory.</summary>
    public static IReadOnlyList<string> Line => [.. OwnProgram.Words, Name];

    public static async Task<int> RunAsync(string dataDirectory)
    {
        Confinement.Begin();
        Confinement.ToOwnerOf(dataDirectory);
        await SoftwareWatchdogLoop.RunAsync(dataDirectory, Console.Error, TimeProvider.System);
        return 0;
    }
}
