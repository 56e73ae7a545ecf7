using System.IO.Compression;
using System.Text.RegularExpressions;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>Debian and Ubuntu backport security fixes without changing a program's version, and name them in its changelog.</summary>
internal static partial class DebianChangelog
{
    /// <summary>The CVE identifiers in the changelog of an installed package; empty if the host has no such file.</summary>
    public static HashSet<string> ReadAdvisories(string package)
    {
        var file = $"/usr/share/doc/{package}/changelog.Debian.gz";
        if (!File.Exists(file))
        {
            return [];
        }

        using var reader = new StreamReader(new GZipStream(File.OpenRead(file), CompressionMode.Decompress));
        return [.. Advisory().Matches(reader.ReadToEnd()).Select(match => match.Value)];
    }

    [GeneratedRegex(@"CVE-\d{4}-\d+")]
    private static partial Regex Advisory();
}
