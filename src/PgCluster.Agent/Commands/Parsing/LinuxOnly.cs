namespace PgCluster.Agent.Commands;

/// <summary>Refuses a command that requires Linux on other systems.</summary>
internal static class LinuxOnly
{
    public static Task<int> RunAsync(string what, Func<Task<int>> run) => OperatingSystem.IsLinux()
        ? run()
        : throw new PgClusterException(Reason.NotSupportedHere, $"'pgcluster {what}' requires Linux; run it on a Linux host");
}
