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
        var lines = (await RunAsync(["show", "--property=LoadState,ActiveState,UnitFileState", unit], QueryTimeout, cancellationToken)
            .ConfigureAwait(false)).Split('\n');
        return new(
            IsInstalled: !lines.Contains("LoadState=not-found"),
            IsMasked: lines.Contains("LoadState=masked"),
            IsEnabled: lines.Contains("UnitFileState=enabled"),
            IsActive: lines.Contains("ActiveState=active"));
    }

    /// <summary>Runs a command that changes units, and waits for its jobs.</summary>
    public Task ChangeAsync(string[] arguments, CancellationToken cancellationToken) => RunAsync(arguments, JobTimeout, cancellationToken);

    private Task<string> RunAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken) =>
        ProgramRunner.RunCheckedAsync(new ProgramCommand("systemctl", arguments), Reason.HostSetupFailed, timeout, time, cancellationToken);
}

/// <summary>The state of a systemd unit.</summary>
internal sealed record UnitState(bool IsInstalled, bool IsMasked, bool IsEnabled, bool IsActive);
