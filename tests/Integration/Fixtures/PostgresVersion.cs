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
        var script = Path.Combine(AppContext.BaseDirectory, "postgres-versions.sh");
        try
        {
            return (await ProgramCache.RunAsync("bash", [script, .. majors.Select(major => $"{major}")])).Trim();
        }
        catch (PgClusterException e)
        {
            Assert.Skip($"Could not install PostgreSQL {string.Join(" and ", majors)}: {e.Message}");
            throw;
        }
    }
}
