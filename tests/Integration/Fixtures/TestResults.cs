namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>Keeps the evidence for a failure that may not occur again in artifacts/test-results.</summary>
internal static class TestResults
{
    public static string Repository { get; } =
        AppContext.BaseDirectory[..AppContext.BaseDirectory.LastIndexOf("/artifacts/", StringComparison.Ordinal)];

    public static string Logs { get; } = Path.Combine(Repository, "artifacts", "test-results", "logs");

    /// <summary>Copies the logs of a playground that is about to be removed.</summary>
    public static void KeepLogs(string playground, string name)
    {
        var kept = Directory.CreateDirectory(Path.Combine(Logs, name)).FullName;
        foreach (var log in new DirectoryInfo(playground).GetDirectories().SelectMany(host => host.GetFiles("*.log")))
        {
            log.CopyTo(Path.Combine(kept, $"{log.Directory!.Name}-{log.Name}"), overwrite: true);
        }
    }
}
