using System.Globalization;

namespace PgCluster.Core.Operations;

/// <summary>The major versions of PostgreSQL that this release is tested with.</summary>
internal static class PostgresVersions
{
    public const int OldestTested = 14;

    public const int NewestTested = 19;

    /// <summary>What to do about a <see cref="Warning"/>.</summary>
    public const string Remedy = "upgrade PgCluster to a release that supports this version, or test it outside production first";

    /// <summary>The major version in "17", "17.5" or "19beta1"; null when there is none.</summary>
    public static int? MajorOf(string? version) =>
        int.TryParse(string.Concat((version ?? "").TakeWhile(char.IsAsciiDigit)), CultureInfo.InvariantCulture, out var major)
            ? major
            : null;

    /// <summary>The warning for a version newer than those tested; null for any other, and for an unknown one.</summary>
    public static string? Warning(int? major) => major > NewestTested
        ? string.Create(
            CultureInfo.InvariantCulture,
            $"PostgreSQL {major} is newer than the versions that this release of PgCluster is tested with ({OldestTested} to "
                + $"{NewestTested})")
        : null;
}
