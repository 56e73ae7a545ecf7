using System.ComponentModel;
using PgCluster.Playground;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>Installations that are kept across test runs, in a directory that the servers' user can read.</summary>
internal static class ProgramCache
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(10);

    private static readonly BaseDirectory _home =
        new($"/var/tmp/pgcluster-test-programs-{Environment.UserName}", TimeProvider.System) { LockTimeout = _timeout };

    /// <summary>Returns the directory of an installation. Skips the calling test if the installation fails.</summary>
    /// <param name="install">Creates the directory whose path it receives.</param>
    internal static async Task<string> GetAsync(string name, Func<string, Task> install)
    {
        _home.Prepare();
        var directory = Path.Combine(_home.Root, name);
        var complete = Path.Combine(directory, ".complete");
        using var held = await _home.LockAsync($".{name}.lock", CancellationToken.None);
        try
        {
            if (!File.Exists(complete))
            {
                await RunAsync("rm", "-rf", directory);
                await install(directory);
                await RunAsync("chmod", "-R", "a+rX", directory);
                await File.WriteAllTextAsync(complete, "");
            }
        }
        catch (Exception e) when (e is PgClusterException or Win32Exception)
        {
            Assert.Skip($"Could not install {name}: {e.Message}");
        }

        return directory;
    }

    internal static Task<string> RunAsync(string program, params string[] arguments) => ProgramRunner.RunCheckedAsync(
        new ProgramCommand(program, arguments), Reason.PlaygroundFailed, _timeout, TimeProvider.System, CancellationToken.None);
}
