namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>The programs of a PostgreSQL server of another major version than the machine's own.</summary>
internal static class PostgresVersion
{
    /// <inheritdoc cref="CondaPackage.GetAsync"/>
    internal static Task<string> GetAsync(int major, params string[] extensions) =>
        CondaPackage.GetAsync([$"postgresql={major}", .. extensions]);

    /// <summary>
    /// Returns a directory in which MAJOR/bin has the programs of each of these versions, and of no other. Tests share it and must not
    /// change it. Skips the calling test if a version cannot be installed.
    /// </summary>
    internal static async Task<string> SideBySideAsync(params int[] majors)
    {
        var versions = await Task.WhenAll(majors.Distinct().Order().Select(async major => (Major: major, Path: await InstallAsync(major))));
        return await ProgramCache.GetAsync("versions." + string.Join('.', versions.Select(version => Release(version.Major))), root =>
        {
            Directory.CreateDirectory(root);
            Array.ForEach(versions, version => Directory.CreateSymbolicLink($"{root}/{version.Major}", version.Path));
            return Task.CompletedTask;
        });
    }

    private static string Release(int major) => major switch { 17 => "17.10", 18 => "18.6", _ => $"{major}" };

    private static async Task<string> InstallAsync(int major) => major == PostgresInstance.Major
        ? Path.GetDirectoryName(PostgresBinaries.Find(major))!
        : await ProgramCache.GetAsync(
            "postgresql-" + Release(major), directory => CondaPackage.CreateAsync(directory, "postgresql=" + Release(major)));
}
