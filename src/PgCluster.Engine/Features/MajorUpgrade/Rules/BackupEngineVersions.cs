namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>The releases of pgBackRest that support each major version of PostgreSQL.</summary>
internal static class BackupEngineVersions
{
    public static Version OldestFor(int major) => new(2, major switch { <= 15 => 45, 16 => 46, 17 => 53, 18 => 55, _ => 59 });
}
