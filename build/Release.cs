using System.Security.Cryptography;

namespace PgCluster.Build;

/// <summary>Builds every file of a release in artifacts/release. Unlike the task pack, it fails instead of leaving a file out.</summary>
sealed class Release(Repository repository, TextWriter log)
{
    const string Checksums = "SHA256SUMS";

    string Folder => repository.Path("artifacts", "release");

    /// <summary>Refuses packages that differ from packaging/locks. Call it before the build, which would update those files.</summary>
    public async Task VerifyAsync(CancellationToken cancellationToken)
    {
        if (new[] { DebianPackage.Builder, RpmPackage.Builder }.FirstOrDefault(tool => !Tool.IsInstalled(tool)) is { } missing)
        {
            throw new BuildException($"a release requires {missing}, which is not installed");
        }

        await Tool.DotnetAsync(["restore", repository.Path("build", "Module.slnf"), "--locked-mode"], log, cancellationToken);
    }

    /// <summary>Packs what has been built, and returns the folder.</summary>
    public async Task<string> WriteAsync(CancellationToken cancellationToken)
    {
        Files.Remove(Folder);
        Directory.CreateDirectory(Folder);
        var local = await CompileAsync(HostArchitecture.OfThisMachine, cancellationToken);
        var packer = new Packer(repository, log);
        var module = await packer.PackAsync(cancellationToken);
        foreach (var architecture in new[] { HostArchitecture.Amd64, HostArchitecture.Arm64 })
        {
            var agent = new AgentFiles(architecture, await CompileAsync(architecture, cancellationToken), local);
            packer.Include(await new DebianPackage(repository, log).BuildAsync(agent, Folder, cancellationToken));
            await new RpmPackage(repository, log).BuildAsync(agent, Folder, cancellationToken);
        }

        ModulePackage.Write(module, Folder);
        await LibraryPackages.WriteAsync(repository, log, cancellationToken, Folder);
        var bill = Path.Combine(Folder, $"pgcluster-{repository.Version}.cdx.json");
        new BillOfMaterials(repository).Write(bill, await RuntimeVersionAsync(cancellationToken));
        WriteChecksums();
        return Folder;
    }

    async Task<string> CompileAsync(HostArchitecture architecture, CancellationToken cancellationToken)
    {
        var agent = new NativeAgent(repository, log, architecture == HostArchitecture.OfThisMachine ? null : architecture);
        return await agent.GetAsync(cancellationToken) ?? throw new BuildException($"no agent for {architecture.Debian}: {agent.WhyNot}");
    }

    /// <summary>The version of .NET that this SDK compiles into a native program.</summary>
    async Task<string> RuntimeVersionAsync(CancellationToken cancellationToken)
    {
        string[] arguments = ["msbuild", repository.Path("src", "PgCluster.Agent"), "-getProperty:BundledNETCoreAppPackageVersion"];
        return (await Tool.ReadAsync("dotnet", arguments, log, cancellationToken)).Trim();
    }

    /// <summary>In the format of sha256sum.</summary>
    void WriteChecksums()
    {
        var lines = Directory.GetFiles(Folder).Order(StringComparer.Ordinal)
            .Select(file => $"{Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(file)))}  {Path.GetFileName(file)}\n");
        File.WriteAllText(Path.Combine(Folder, Checksums), string.Concat(lines));
    }
}
