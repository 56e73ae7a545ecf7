using System.Globalization;
using System.IO.Compression;
using System.Runtime.InteropServices;

namespace PgCluster.Build;

/// <summary>
/// Builds the agent's package for Debian and Ubuntu: the program, the units, the man page, shell completion and packaging/debian.
/// Nothing in the package needs PowerShell.
/// </summary>
sealed class DebianPackage(Repository repository, TextWriter log)
{
    static readonly (string Shell, string File)[] CompletionFiles =
    [
        ("bash", "usr/share/bash-completion/completions/pgcluster"),
        ("zsh", "usr/share/zsh/vendor-completions/_pgcluster"),
        ("fish", "usr/share/fish/vendor_completions.d/pgcluster.fish"),
    ];

    /// <summary>
    /// Writes pgcluster_VERSION_ARCHITECTURE.deb to the folder of packages and returns its path; null where there is no dpkg-deb, and the
    /// log says so.
    /// </summary>
    /// <param name="agent">The native program <c>pgcluster</c>, made for this machine's architecture.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task<string?> BuildAsync(string agent, CancellationToken cancellationToken)
    {
        if (!Tool.IsInstalled("dpkg-deb"))
        {
            log.WriteLine("no Debian package: dpkg-deb is not installed");
            return null;
        }

        var architecture = RuntimeInformation.OSArchitecture switch
        {
            Architecture.X64 => "amd64",
            Architecture.Arm64 => "arm64",
            var other => throw new BuildException($"there is no Debian package for {other}"),
        };
        Directory.CreateDirectory(repository.Packages);
        var package = Path.Combine(repository.Packages, $"pgcluster_{repository.Version}_{architecture}.deb");
        var root = package + ".root";
        Files.Remove(root);
        try
        {
            Copy(agent, root, "usr/lib/pgcluster/pgcluster", Files.Executable);
            foreach (var unit in Directory.EnumerateFiles(repository.Path("packaging", "systemd")))
            {
                Copy(unit, root, "lib/systemd/system/" + Path.GetFileName(unit), Files.Readable);
            }

            Compress(
                await File.ReadAllTextAsync(repository.Path("packaging", "man", "pgcluster.1"), cancellationToken), root,
                "usr/share/man/man1/pgcluster.1.gz");
            Compress(
                await File.ReadAllTextAsync(repository.Path("CHANGELOG.md"), cancellationToken), root,
                "usr/share/doc/pgcluster/changelog.gz");
            Copy(repository.Path("packaging", "debian", "copyright"), root, "usr/share/doc/pgcluster/copyright", Files.Readable);
            Copy(repository.Path("packaging", "monitoring", "alerts.yml"), root, "usr/share/pgcluster/alerts.yml", Files.Readable);
            Copy(repository.Path("packaging", "monitoring", "dashboard.json"), root, "usr/share/pgcluster/dashboard.json", Files.Readable);
            Copy(
                repository.Path("module", "THIRD-PARTY-NOTICES.txt"), root, "usr/share/doc/pgcluster/THIRD-PARTY-NOTICES.txt",
                Files.Readable);
            Copy(
                repository.Path("packaging", "debian", "lintian-overrides"), root, "usr/share/lintian/overrides/pgcluster", Files.Readable);

            foreach (var (shell, file) in CompletionFiles)
            {
                var script = Path.Combine(root, file);
                Files.MakeFolder(Path.GetDirectoryName(script)!);
                await File.WriteAllTextAsync(
                    script, await Tool.ReadAsync(agent, ["completion", shell], log, cancellationToken), cancellationToken);
                Files.SetMode(script, Files.Readable);
            }

            // In KiB, as dpkg counts.
            var size = Directory.EnumerateFiles(root, "*", SearchOption.AllDirectories)
                .Sum(file => (new FileInfo(file).Length + 1023) / 1024);
            Files.MakeFolder(Path.Combine(root, "usr/bin"));
            File.CreateSymbolicLink(Path.Combine(root, "usr/bin/pgcluster"), "../lib/pgcluster/pgcluster");
            foreach (var script in (string[])["postinst", "prerm", "postrm"])
            {
                Copy(repository.Path("packaging", "debian", script), root, "DEBIAN/" + script, Files.Executable);
            }

            var control = await File.ReadAllTextAsync(repository.Path("packaging", "debian", "control"), cancellationToken);
            await File.WriteAllTextAsync(
                Path.Combine(root, "DEBIAN", "control"),
                control.Replace("@VERSION@", repository.Version, StringComparison.Ordinal)
                    .Replace("@ARCHITECTURE@", architecture, StringComparison.Ordinal)
                    .Replace("@SIZE@", size.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal),
                cancellationToken);

            // The default level takes four times as long, for a package that is a tenth smaller.
            await Tool.ReadAsync("dpkg-deb", ["--build", "-Zxz", "-z1", "--root-owner-group", root, package], log, cancellationToken);
        }
        finally
        {
            Files.Remove(root);
        }

        log.WriteLine($"packed {Path.GetRelativePath(repository.Root, package)}");
        return package;
    }

    static void Copy(string from, string root, string to, UnixFileMode mode)
    {
        var file = Path.Combine(root, to);
        Files.MakeFolder(Path.GetDirectoryName(file)!);
        File.Copy(from, file);
        Files.SetMode(file, mode);
    }

    static void Compress(string text, string root, string to)
    {
        var file = Path.Combine(root, to);
        Files.MakeFolder(Path.GetDirectoryName(file)!);
        using (var writer = new StreamWriter(new GZipStream(File.Create(file), CompressionLevel.SmallestSize)))
        {
            writer.Write(text);
        }

        Files.SetMode(file, Files.Readable);
    }
}
