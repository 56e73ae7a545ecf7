using System.Collections.Concurrent;
using System.ComponentModel;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>Programs from conda-forge, installed by micromamba and kept until the tests end.</summary>
internal static class CondaPackage
{
    private static readonly ConcurrentDictionary<string, Lazy<Task<(string? Binaries, string Why)>>> _installed = [];

    /// <summary>Returns the directory of the programs. Skips the calling test if the packages cannot be installed.</summary>
    internal static async Task<string> GetAsync(params string[] packages)
    {
        var (binaries, why) = await _installed.GetOrAdd(string.Join(' ', packages), _ => new(() => InstallAsync(packages))).Value;
        if (binaries is null)
        {
            Assert.Skip($"Could not install {packages[0]}: {why}");
        }

        return binaries;
    }

    internal static Task CreateAsync(string folder, params string[] packages) => ProgramCache.RunAsync(
        "micromamba",
        ["create", "--yes", "--quiet", "--always-copy", "--prefix", folder, "--override-channels", "--channel", "conda-forge",
            .. packages]);

    private static async Task<(string? Binaries, string Why)> InstallAsync(string[] packages)
    {
        // Not beside the tests, which may be in a directory that the servers' user cannot read.
        var home = await ServerProcess.CreateAsync("conda");
        var folder = Path.Combine(home.DirectoryPath, "package");
        try
        {
            await CreateAsync(folder, packages);
        }
        catch (Exception e) when (e is PgClusterException or Win32Exception)
        {
            return (null, e.Message);
        }

        await home.GiveAwayAsync();
        return (Path.Combine(folder, "bin"), "");
    }
}
