using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Xml.Linq;

namespace PgCluster.Build;

/// <summary>
/// The agent as one native file, which needs no .NET where it runs. Compiling it takes several minutes, so it is kept in artifacts/native
/// and made anew only when something that goes into it has changed.
/// </summary>
/// <param name="foreign">Another architecture than that of this machine, to cross-compile for; null for this machine.</param>
sealed class NativeAgent(Repository repository, TextWriter log, HostArchitecture? foreign = null)
{
    const string Project = "src/PgCluster.Agent/PgCluster.Agent.csproj";

    string Folder => repository.Path("artifacts", foreign is null ? "native" : $"native-{foreign.Debian}");

    string Program => Path.Combine(Folder, "pgcluster");

    string StateFile => Program + ".state";

    /// <summary>Why there is none; null as long as there is one, or none was asked for.</summary>
    public string? WhyNot { get; private set; }

    /// <summary>
    /// The program, compiled when there is no current one; null where it cannot be compiled: <see cref="WhyNot"/> has the reason, and the
    /// log too.
    /// </summary>
    /// <exception cref="BuildException">It could be compiled, but has an error.</exception>
    public async Task<string?> GetAsync(CancellationToken cancellationToken)
    {
        var state = await StateAsync(cancellationToken);
        if (IsKept(state))
        {
            return Program;
        }

        WhyNot = await CompileAsync(cancellationToken);
        if (WhyNot is not null)
        {
            log.WriteLine($"pgcluster is not compiled to a native program: {WhyNot}");
            return null;
        }

        await File.WriteAllTextAsync(StateFile, state, cancellationToken);
        return Program;
    }

    /// <summary>The program if it is there and current; never compiles.</summary>
    public async Task<string?> FindAsync(CancellationToken cancellationToken) =>
        IsKept(await StateAsync(cancellationToken)) ? Program : null;

    bool IsKept(string state) => File.Exists(Program) && File.Exists(StateFile) && File.ReadAllText(StateFile) == state;

    async Task<string?> CompileAsync(CancellationToken cancellationToken)
    {
        if (!OperatingSystem.IsLinux())
        {
            return "the agent can be compiled on Linux only";
        }

        string[] compilers = foreign is null ? ["clang", "gcc"] : [foreign.ToolPrefix + "gcc"];
        if (compilers.FirstOrDefault(Tool.IsInstalled) is not { } compiler)
        {
            return $"linking it requires {string.Join(" or ", compilers)}, which is not installed";
        }

        string[] options = ["-r", RuntimeIdentifier, "-p:NativeAgent=true", .. Tool.WithoutAnalyzers];
        if (foreign is not null)
        {
            options = [.. options, $"-p:ObjCopyName={foreign.ToolPrefix}objcopy"];
        }

        try
        {
            await Tool.DotnetAsync(["restore", repository.Path(Project), .. options], log, cancellationToken);
        }
        catch (BuildException)
        {
            return "the NuGet packages of the Native AOT compiler could not be restored";
        }

        log.WriteLine(foreign is null ? "compiling the native pgcluster" : $"compiling the native pgcluster for {foreign.Debian}");
        var made = Path.Combine(Folder, "new");
        await Tool.DotnetAsync(
            [
                "publish", repository.Path(Project), "-c", Repository.Configuration, "--no-restore", "-o", made, .. options,
                $"-p:CppCompilerAndLinker={compiler}"
            ],
            log, cancellationToken);

        // A cluster may be running by the old one, which cannot be written to; moved over it, the new one leaves that as it is.
        File.Delete(StateFile);
        File.Move(Path.Combine(made, "pgcluster"), Program, overwrite: true);
        Directory.Delete(made, recursive: true);
        return null;
    }

    string RuntimeIdentifier => foreign is null ? OwnRuntimeIdentifier : $"linux-{foreign.Dotnet}";

    static string OwnRuntimeIdentifier =>
        (RuntimeInformation.RuntimeIdentifier.Contains("musl", StringComparison.Ordinal) ? "linux-musl-" : "linux-")
        + RuntimeInformation.OSArchitecture.ToString().ToLowerInvariant();

    /// <summary>A digest of everything that goes into the program: other times of the same files make no other program.</summary>
    async Task<string> StateAsync(CancellationToken cancellationToken)
    {
        using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        digest.AppendData(Encoding.UTF8.GetBytes(await Tool.ReadAsync("dotnet", ["--version"], log, cancellationToken)));
        var folders = Projects(repository.Path(Project)).Select(p => Path.GetDirectoryName(p)!).Append(repository.Path("protos"));
        foreach (var file in folders.SelectMany(f => Directory.EnumerateFiles(f, "*", SearchOption.AllDirectories))
            .Concat(Directory.EnumerateFiles(repository.Root, "Directory.*")).Order(StringComparer.Ordinal))
        {
            digest.AppendData(Encoding.UTF8.GetBytes(Path.GetRelativePath(repository.Root, file)));
            digest.AppendData(SHA256.HashData(await File.ReadAllBytesAsync(file, cancellationToken)));
        }

        return Convert.ToHexString(digest.GetHashAndReset());
    }

    /// <summary>A project and all that it refers to.</summary>
    static HashSet<string> Projects(string project)
    {
        var found = new HashSet<string>(StringComparer.Ordinal);
        Add(project);
        return found;

        void Add(string one)
        {
            if (found.Add(one))
            {
                foreach (var reference in XDocument.Load(one).Descendants("ProjectReference"))
                {
                    Add(Path.GetFullPath(reference.Attribute("Include")!.Value, Path.GetDirectoryName(one)!));
                }
            }
        }
    }
}
