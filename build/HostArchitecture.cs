using System.Runtime.InteropServices;

namespace PgCluster.Build;

/// <summary>A processor architecture of the hosts, by the names that each tool has for it.</summary>
/// <param name="Gnu">The name of rpm and of the GNU tools.</param>
sealed record HostArchitecture(string Debian, string Gnu, string Dotnet)
{
    public static HostArchitecture Amd64 { get; } = new("amd64", "x86_64", "x64");

    public static HostArchitecture Arm64 { get; } = new("arm64", "aarch64", "arm64");

    /// <exception cref="BuildException">No package is built for this machine.</exception>
    public static HostArchitecture OfThisMachine => RuntimeInformation.OSArchitecture switch
    {
        Architecture.X64 => Amd64,
        Architecture.Arm64 => Arm64,
        var other => throw new BuildException($"there is no package for {other}"),
    };

    /// <summary>The start of the names of the cross compiler's programs.</summary>
    public string ToolPrefix => $"{Gnu}-linux-gnu-";
}
