using System.Runtime.InteropServices;
using System.Text.RegularExpressions;

namespace PgCluster.Build;

/// <summary>
/// Builds the installable module from the files in module/ and the help in docs/reference/cmdlets. The assemblies that PowerShell loads go
/// to bin/, their dependencies to bin/deps/ (a separate load context), and the agent for playgrounds to bin/agent/. The assemblies are
/// portable, so the cmdlets do not depend on the system that packed them.
/// </summary>
sealed partial class Packer(Repository repository, TextWriter log)
{
    /// <summary>The only assemblies that may live in PowerShell's own load context.</summary>
    static readonly string[] Shared = ["PgCluster.Cmdlets.dll", "PgCluster.Model.dll"];

    /// <summary>Packs what was built before; returns the module's folder.</summary>
    /// <param name="cancellationToken">Ends it.</param>
    /// <param name="quickly">
    /// Compile nothing: takes the native agent when a current one is there, and else the agent as it was built, which starts slower.
    /// </param>
    public async Task<string> PackAsync(CancellationToken cancellationToken, bool quickly = false)
    {
        await PackCmdletsAsync(cancellationToken);
        return await AddAgentAsync(quickly, cancellationToken);
    }

    /// <summary>Creates the Debian package, and adds it to the module in bin/packages, from where New-PgCluster installs it.</summary>
    public async Task AddDebianPackageAsync(CancellationToken cancellationToken)
    {
        if (await new NativeAgent(repository, log).FindAsync(cancellationToken) is not { } agent)
        {
            log.WriteLine("skipping the Debian package: it requires the native agent");
        }
        else if (!Tool.IsInstalled(DebianPackage.Builder))
        {
            log.WriteLine($"no Debian package: {DebianPackage.Builder} is not installed");
        }
        else
        {
            var files = new AgentFiles(HostArchitecture.OfThisMachine, agent, agent);
            Include(await new DebianPackage(repository, log).BuildAsync(files, repository.Packages, cancellationToken));
        }
    }

    /// <summary>Copies a Debian package into the packed module.</summary>
    public void Include(string package)
    {
        var folder = Directory.CreateDirectory(Path.Combine(repository.PackedModule, "bin", "packages"));
        File.Copy(package, Path.Combine(folder.FullName, Path.GetFileName(package)), overwrite: true);
    }

    /// <summary>The first half of <see cref="PackAsync"/>: all but the agent.</summary>
    public async Task PackCmdletsAsync(CancellationToken cancellationToken)
    {
        var target = repository.PackedModule;
        if (Directory.Exists(repository.ModulePath))
        {
            Directory.Delete(repository.ModulePath, recursive: true);
        }

        CopyTree(repository.Path("module"), target);
        CopyTree(repository.Path("examples"), Path.Combine(target, "examples"));
        foreach (var text in (string[])["LICENSE", "CHANGELOG.md"])
        {
            File.Copy(repository.Path(text), Path.Combine(target, text));
        }

        await StampAsync(Path.Combine(target, "PgCluster.psd1"), cancellationToken);

        ViewWriter.Write(Path.Combine(target, "Views.xml"), Path.Combine(target, "PgCluster.Format.ps1xml"));
        File.Delete(Path.Combine(target, "Views.xml"));
        HelpWriter.WriteGuides(repository.Path("docs", "how-to"), Path.Combine(target, "en-US"));
        HelpWriter.Write(repository.Path("docs", "reference", "cmdlets"), Path.Combine(target, "en-US", "PgCluster.Cmdlets.dll-Help.xml"));

        var bin = Path.Combine(target, "bin");
        var staged = Path.Combine(bin, "deps");
        await PublishAsync("src/PgCluster.Cmdlets", staged, ["--no-build"], cancellationToken);
        foreach (var assembly in Shared)
        {
            File.Move(Path.Combine(staged, assembly), Path.Combine(bin, assembly));
        }

        // PowerShell supplies this assembly. With a second copy, it would not recognize our classes as cmdlets.
        if (File.Exists(Path.Combine(staged, "System.Management.Automation.dll")))
        {
            throw new BuildException(
                "the output of PgCluster.Cmdlets contains System.Management.Automation.dll; "
                    + "PowerShellStandard.Library must be compile-only");
        }
    }

    /// <summary>The second half.</summary>
    public async Task<string> AddAgentAsync(bool quickly, CancellationToken cancellationToken)
    {
        var target = repository.PackedModule;
        var agent = await PackAgentAsync(Path.Combine(target, "bin", "agent"), quickly, cancellationToken);
        log.WriteLine($"packed {Path.GetRelativePath(repository.Root, target)} with {agent}");
        return target;
    }

    /// <summary>Puts the best agent there that can be had; returns what it is.</summary>
    async Task<string> PackAgentAsync(string target, bool quickly, CancellationToken cancellationToken)
    {
        var native = new NativeAgent(repository, log);
        if (await (quickly ? native.FindAsync(cancellationToken) : native.GetAsync(cancellationToken)) is { } program)
        {
            Directory.CreateDirectory(target);
            File.Copy(program, Path.Combine(target, Path.GetFileName(program)));
            return "the native agent";
        }

        if (quickly)
        {
            await PublishAsync("src/PgCluster.Agent", target, ["--no-build"], cancellationToken);
            return "the agent as .NET assemblies: no native one is compiled yet";
        }

        var kind = await PublishPrecompiledAsync("src/PgCluster.Agent", target, cancellationToken);
        return $"the agent as {kind}: {native.WhyNot}";
    }

    /// <summary>
    /// Machine code beside the IL: an agent may run for months before its first failover, and that one must not wait for the JIT while
    /// clients do. That holds for the framework's generics over our own types too, of which every asynchronous method needs a few: they are
    /// compiled here, and checked against the framework that is there when they are used. The compiler for it is a package of its own;
    /// where the feed has none for this machine, the IL alone does the same, slower the first time.
    /// </summary>
    async Task<string> PublishPrecompiledAsync(string project, string target, CancellationToken cancellationToken)
    {
        try
        {
            await PublishAsync(
                project, target,
                [
                    "-r", RuntimeInformation.RuntimeIdentifier, "--self-contained", "false", "-p:PublishReadyToRun=true",
                    "-p:PublishReadyToRunCrossgen2ExtraArgs=--opt-cross-module:*%3b--non-local-generics-module:*",
                ],
                cancellationToken);
            return "precompiled .NET assemblies";
        }
        catch (BuildException e)
        {
            log.WriteLine($"packing without precompiled code: {e.Message}");
            await PublishAsync(project, target, ["--no-build"], cancellationToken);
            return ".NET assemblies";
        }
    }

    async Task PublishAsync(string project, string target, string[] options, CancellationToken cancellationToken)
    {
        await Tool.DotnetAsync(
            [
                "publish", repository.Path(project), "-c", Repository.Configuration, "-o", target, "-p:PublishDocumentationFiles=false",
                "-p:PublishReferencesDocumentationFiles=false", .. options
            ],
            log, cancellationToken);
        foreach (var symbols in Directory.EnumerateFiles(target, "*.pdb"))
        {
            File.Delete(symbols);
        }
    }

    /// <summary>The manifest carries the version of Directory.Build.props, so that it is written down once.</summary>
    async Task StampAsync(string manifest, CancellationToken cancellationToken)
    {
        var text = await File.ReadAllTextAsync(manifest, cancellationToken);
        var matches = ModuleVersion().Count(text);
        if (matches != 1)
        {
            throw new BuildException($"{manifest} has {matches} ModuleVersion lines; expected exactly one");
        }

        await File.WriteAllTextAsync(manifest, ModuleVersion().Replace(text, $"${{key}}'{repository.Version}'"), cancellationToken);
    }

    static void CopyTree(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var file in Directory.EnumerateFiles(from))
        {
            File.Copy(file, Path.Combine(to, Path.GetFileName(file)));
        }

        // bin/ of a developer's own tries is not part of the sources.
        foreach (var folder in Directory.EnumerateDirectories(from).Where(d => Path.GetFileName(d) != "bin"))
        {
            CopyTree(folder, Path.Combine(to, Path.GetFileName(folder)));
        }
    }

    [GeneratedRegex(@"^(?<key>\s*ModuleVersion\s*=\s*)'[^']*'", RegexOptions.Multiline)]
    private static partial Regex ModuleVersion();
}
