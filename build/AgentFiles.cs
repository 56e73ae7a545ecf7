using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;

namespace PgCluster.Build;

/// <summary>The files that the agent's .deb and .rpm install. None of them needs PowerShell.</summary>
/// <param name="Program">The native program for the package's architecture.</param>
/// <param name="LocalProgram">The same program for this machine, which prints the completion scripts.</param>
sealed partial record AgentFiles(HostArchitecture Architecture, string Program, string LocalProgram)
{
    /// <summary>The newest version of glibc from which the program takes a symbol. It depends on the machine that has linked it.</summary>
    public Version Glibc => GlibcSymbolVersion().Matches(File.ReadAllText(Program, Encoding.Latin1))
        .Max(match => Version.Parse(match.Groups[1].Value)) ?? throw new BuildException($"{Program} is not linked with glibc");

    /// <summary>Writes the files below <paramref name="root"/>.</summary>
    /// <param name="zshFolder">The distribution's folder for zsh's completion functions.</param>
    public async Task WriteAsync(Repository repository, string root, string zshFolder, TextWriter log, CancellationToken cancellationToken)
    {
        Copy(Program, root, "usr/lib/pgcluster/pgcluster", Files.Executable);
        Files.MakeFolder(Path.Combine(root, "usr/bin"));
        File.CreateSymbolicLink(Path.Combine(root, "usr/bin/pgcluster"), "../lib/pgcluster/pgcluster");
        foreach (var unit in Directory.EnumerateFiles(repository.Path("packaging", "systemd")))
        {
            // Not in /lib, which is a link on most systems. Unpacking the package into / would replace the link with a directory.
            Copy(unit, root, $"usr/lib/systemd/system/{Path.GetFileName(unit)}");
        }

        Compress(repository.Path("packaging", "man", "pgcluster.1"), root, "usr/share/man/man1/pgcluster.1.gz");
        Compress(repository.Path("CHANGELOG.md"), root, "usr/share/doc/pgcluster/changelog.gz");
        Copy(repository.Path("module", "THIRD-PARTY-NOTICES.txt"), root, "usr/share/doc/pgcluster/THIRD-PARTY-NOTICES.txt");
        Copy(repository.Path("packaging", "monitoring", "alerts.yml"), root, "usr/share/pgcluster/alerts.yml");
        Copy(repository.Path("packaging", "monitoring", "dashboard.json"), root, "usr/share/pgcluster/dashboard.json");

        (string Shell, string File)[] completions =
        [
            ("bash", "usr/share/bash-completion/completions/pgcluster"),
            ("zsh", $"{zshFolder}/_pgcluster"),
            ("fish", "usr/share/fish/vendor_completions.d/pgcluster.fish"),
        ];
        foreach (var (shell, name) in completions)
        {
            var script = await Tool.ReadAsync(LocalProgram, ["completion", shell], log, cancellationToken);
            var file = Prepare(root, name);
            await File.WriteAllTextAsync(file, script, cancellationToken);
            Files.SetMode(file, Files.Readable);
        }
    }

    public static void Copy(string from, string root, string to, UnixFileMode mode = Files.Readable)
    {
        var file = Prepare(root, to);
        File.Copy(from, file);
        Files.SetMode(file, mode);
    }

    static void Compress(string from, string root, string to)
    {
        var file = Prepare(root, to);
        using (var compressed = new GZipStream(File.Create(file), CompressionLevel.SmallestSize))
        {
            compressed.Write(File.ReadAllBytes(from));
        }

        Files.SetMode(file, Files.Readable);
    }

    static string Prepare(string root, string name)
    {
        var file = Path.Combine(root, name);
        Files.MakeFolder(Path.GetDirectoryName(file)!);
        return file;
    }

    [GeneratedRegex(@"\0GLIBC_(\d+\.\d+)(?=\0)")]
    private static partial Regex GlibcSymbolVersion();
}
