using System.Globalization;

namespace PgCluster.Build;

/// <summary>Builds the agent's package for Debian and Ubuntu, from <see cref="AgentFiles"/> and packaging/debian.</summary>
sealed class DebianPackage(Repository repository, TextWriter log)
{
    public const string Builder = "dpkg-deb";

    /// <summary>Writes pgcluster_VERSION_ARCHITECTURE.deb to <paramref name="folder"/>, and returns its path.</summary>
    public async Task<string> BuildAsync(AgentFiles agent, string folder, CancellationToken cancellationToken)
    {
        Directory.CreateDirectory(folder);
        var package = Path.Combine(folder, $"pgcluster_{repository.Version}_{agent.Architecture.Debian}.deb");
        var root = package + ".root";
        Files.Remove(root);
        try
        {
            await agent.WriteAsync(repository, root, "usr/share/zsh/vendor-completions", log, cancellationToken);
            AgentFiles.Copy(Source("copyright"), root, "usr/share/doc/pgcluster/copyright");
            AgentFiles.Copy(Source("lintian-overrides"), root, "usr/share/lintian/overrides/pgcluster");

            // In KiB, as dpkg counts.
            var size = new DirectoryInfo(root).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => (file.Length + 1023) / 1024);
            foreach (var script in (string[])["preinst", "postinst", "prerm", "postrm"])
            {
                AgentFiles.Copy(Source(script), root, "DEBIAN/" + script, Files.Executable);
            }

            var control = (await File.ReadAllTextAsync(Source("control"), cancellationToken))
                .Replace("@VERSION@", repository.Version, StringComparison.Ordinal)
                .Replace("@ARCHITECTURE@", agent.Architecture.Debian, StringComparison.Ordinal)
                .Replace("@GLIBC@", agent.Glibc.ToString(), StringComparison.Ordinal)
                .Replace("@SIZE@", size.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal);
            await File.WriteAllTextAsync(Path.Combine(root, "DEBIAN", "control"), control, cancellationToken);

            // The default level takes four times as long, for a package that is a tenth smaller.
            await Tool.ReadAsync(Builder, ["--build", "-Zxz", "-z1", "--root-owner-group", root, package], log, cancellationToken);
        }
        finally
        {
            Files.Remove(root);
        }

        log.WriteLine($"packed {Path.GetRelativePath(repository.Root, package)}");
        return package;
    }

    string Source(string name) => repository.Path("packaging", "debian", name);
}
