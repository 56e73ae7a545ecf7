namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>Programs from conda-forge, installed by micromamba.</summary>
internal static class CondaPackage
{
    /// <summary>Returns the directory of the programs. Skips the calling test if the packages cannot be installed.</summary>
    internal static async Task<string> GetAsync(params string[] packages) =>
        Path.Combine(await ProgramCache.GetAsync(string.Join('+', packages).Replace('=', '-'), to => CreateAsync(to, packages)), "bin");

    private static Task<string> CreateAsync(string folder, string[] packages) => ProgramCache.RunAsync(
        "micromamba",
        ["create", "--yes", "--quiet", "--always-copy", "--prefix", folder, "--override-channels", "--channel", "conda-forge",
            .. packages]);
}
