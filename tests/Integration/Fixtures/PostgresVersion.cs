namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>The programs of a PostgreSQL server of another major version than the machine's own.</summary>
internal static class PostgresVersion
{
    /// <inheritdoc cref="CondaPackage.GetAsync"/>
    internal static Task<string> GetAsync(int major, params string[] extensions) =>
        CondaPackage.GetAsync([$"postgresql={major}", .. extensions]);
}
