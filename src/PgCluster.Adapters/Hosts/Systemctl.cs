namespace PgCluster.Adapters.Hosts;

/// <summary>This host's systemd.</summary>
internal sealed class Systemctl(TimeProvider time)
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan JobTimeout = TimeSpan.FromMinutes(3);

    public static bool IsRunning => Directory.Exists("/run/systemd/system");

    public Task<string> ListJobsAsync(CancellationToken cancellationToken) =>
        RunAsync(["list-jobs", "--no-legend", "--full"], QueryTimeout, cancellationToken);

    public async Task<UnitState> ShowAsync(string unit, CancellationToken cancellationToken)
    {
        var shown = (await ShowAsync("LoadState,ActiveState,UnitFileState", [unit], QueryTimeout, cancellationToken))
            .FirstOrDefault(new UnitProperties([]));
        return new(
            IsInstalled: shown["LoadState"] != "not-found",
            IsMasked: shown["LoadState"] == "masked",
            IsEnabled: shown["UnitFileState"] == "enabled",
            IsActive: shown["ActiveState"] == "active");
    }

    /// <param name="properties">Their names, with commas between them.</param>
    public async Task<IReadOnlyList<UnitProperties>> ShowAsync(
        string properties, IEnumerable<string> units, TimeSpan timeout, CancellationToken cancellationToken) => UnitProperties.Parse(
            await RunAsync(["show", $"--property={properties}", "--", .. units], timeout, cancellationToken));

    /// <summary>Runs a command that changes units, and waits for its jobs.</summary>
    public Task ChangeAsync(string[] arguments, CancellationToken cancellationToken) => RunAsync(arguments, JobTimeout, cancellationToken);

    private Task<string> RunAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken) =>
        ProgramRunner.RunCheckedAsync(new ProgramCommand("systemctl", arguments), Reason.HostSetupFailed, timeout, time, cancellationToken);
}

/// <summary>The state of a systemd unit.</summary>
internal sealed record UnitState(bool IsInstalled, bool IsMasked, bool IsEnabled, bool IsActive);

/// <summary>The output of systemctl show for one unit.</summary>
internal sealed class UnitProperties(string[] lines)
{
    /// <summary>A property's value; empty when it was not printed.</summary>
    public string this[string property] =>
        lines.FirstOrDefault(line => line.StartsWith(property + "=", StringComparison.Ordinal))?[(property.Length + 1)..] ?? "";

    /// <summary>Reads a paragraph of NAME=VALUE lines for each unit.</summary>
    public static IReadOnlyList<UnitProperties> Parse(string shown) =>
        [.. shown.Split("\n\n", StringSplitOptions.RemoveEmptyEntries).Select(paragraph => new UnitProperties(paragraph.Split('\n')))];
}
