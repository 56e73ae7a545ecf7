using System.Collections.Concurrent;
using System.ComponentModel;
using System.Globalization;
using PgCluster.Adapters.Process;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>
/// Programs of a PostgreSQL server of another major version than the machine's own: conda-forge's, installed by micromamba.
/// </summary>
internal static class PostgresVersion
{
    private static readonly TimeSpan _budget = TimeSpan.FromMinutes(10);

    private static readonly ConcurrentDictionary<string, Lazy<Task<(string? Binaries, string Why)>>> _installed = [];

    /// <summary>The folder of initdb and postgres, kept until the tests end; skips the test that asks where it cannot be had.</summary>
    internal static async Task<string> GetAsync(int major, params string[] extensions)
    {
        var (binaries, why) =
            await _installed.GetOrAdd($"{major} {string.Join(' ', extensions)}", _ => new(() => InstallAsync(major, extensions))).Value;
        if (binaries is null)
        {
            Assert.Skip($"There is no PostgreSQL {major.ToString(CultureInfo.InvariantCulture)}: {why}");
        }

        return binaries;
    }

    private static async Task<(string? Binaries, string Why)> InstallAsync(int major, string[] extensions)
    {
        // Not beside the tests, which may lie where the user that the servers run as cannot read.
        var home = await ServerProcess.CreateAsync($"postgres-{major}");
        var folder = Path.Combine(home.DirectoryPath, "package");
        string[] arguments =
        [
            "create", "--yes", "--quiet", "--always-copy", "--prefix", folder, "--override-channels", "--channel", "conda-forge",
            $"postgresql={major}", .. extensions
        ];
        try
        {
            await ProgramRunner.RunCheckedAsync(
                new ProgramCommand("micromamba", arguments), Reason.PlaygroundFailed, _budget, TimeProvider.System, CancellationToken.None);
        }
        catch (Exception e) when (e is PgClusterException or Win32Exception)
        {
            return (null, e.Message);
        }

        await home.GiveAwayAsync();
        return (Path.Combine(folder, "bin"), "");
    }
}
