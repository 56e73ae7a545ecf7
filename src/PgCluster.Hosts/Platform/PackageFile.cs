using System.Security.Cryptography;

namespace PgCluster.Hosts;

/// <summary>A package of PgCluster. Its file is named pgcluster_VERSION_ARCHITECTURE.</summary>
internal sealed class PackageFile(string path)
{
    private readonly string[] _parts = Path.GetFileNameWithoutExtension(path).Split('_');

    public string Version => _parts[1];

    public string Architecture => _parts[^1];

    public byte[] Content => field ??= File.ReadAllBytes(path);

    public string Hash => field ??= Convert.ToHexStringLower(SHA256.HashData(Content));

    /// <summary>Only the program of this module's release understands its orders.</summary>
    public bool IsOfThisRelease => IsThisRelease(Version);

    public static bool IsThisRelease(string? version) =>
        Release(version)?.ToString() == typeof(PackageFile).Assembly.GetName().Version!.ToString(3);

    /// <summary>The remedy for a workstation that has no package for an architecture.</summary>
    public static string HowToBuild(string architecture) =>
        $"install the module of a release, which has amd64 and arm64; or build a .deb on {architecture}, and pass it with -Package";

    public bool IsOlderThan(string? version) => Release(Version) < Release(version);

    private static Version? Release(string? text) => System.Version.TryParse(text?.Split('-', '~', '+')[0], out var number) ? number : null;
}
