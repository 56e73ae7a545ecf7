using System.IO.Compression;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace PgCluster.Build;

/// <summary>
/// Makes the package that Install-PSResource takes, from a folder or from the PowerShell Gallery: the packed module, and what NuGet wants
/// to know of it, which is read from the module's manifest.
/// </summary>
static partial class ModulePackage
{
    const string Name = "PgCluster";
    const string Specification = Name + ".nuspec";

    static readonly XNamespace Nuspec = "http://schemas.microsoft.com/packaging/2013/05/nuspec.xsd";
    static readonly XNamespace Types = "http://schemas.openxmlformats.org/package/2006/content-types";
    static readonly XNamespace Relationships = "http://schemas.openxmlformats.org/package/2006/relationships";

    /// <summary>Writes PgCluster.VERSION.nupkg and returns its path. One of the same version is replaced.</summary>
    /// <param name="module">The folder of the packed module.</param>
    /// <param name="target">The folder that gets the package. It can be registered as a repository as it is.</param>
    public static string Write(string module, string target)
    {
        var manifest = File.ReadAllText(Path.Combine(module, Name + ".psd1"));
        Directory.CreateDirectory(target);
        var package = Path.Combine(target, $"{Name}.{Value(manifest, "ModuleVersion")}.nupkg");
        File.Delete(package);
        using var archive = ZipFile.Open(package, ZipArchiveMode.Create);
        Add(archive, Specification, Describe(manifest));
        Add(archive, "_rels/.rels", new XElement(
            Relationships + "Relationships",
            new XElement(
                Relationships + "Relationship",
                new XAttribute("Type", "http://schemas.microsoft.com/packaging/2010/07/manifest"),
                new XAttribute("Target", "/" + Specification), new XAttribute("Id", "specification"))));

        var files = Directory.EnumerateFiles(module, "*", SearchOption.AllDirectories)
            .Select(file => (File: file, Part: Path.GetRelativePath(module, file).Replace('\\', '/')))
            .OrderBy(f => f.Part, StringComparer.Ordinal).ToList();
        foreach (var (file, part) in files)
        {
            // With the file's mode: whoever unpacks it with .NET on Linux gets an agent that can be started.
            archive.CreateEntryFromFile(file, part);
        }

        Add(archive, "[Content_Types].xml", ContentTypes(files.Select(f => f.Part)));
        return package;
    }

    static XElement Describe(string manifest)
    {
        var cmdlets = List(manifest, "CmdletsToExport");

        // The gallery finds a module by its tags: by its kind, and by what it exports.
        string[] tags =
        [
            "PSModule", "PSIncludes_Cmdlet", .. cmdlets.Select(c => "PSCmdlet_" + c), .. cmdlets.Select(c => "PSCommand_" + c),
            .. List(manifest, "Tags")
        ];
        return new XElement(Nuspec + "package", new XElement(
            Nuspec + "metadata",
            new XElement(Nuspec + "id", Name),
            new XElement(Nuspec + "version", Value(manifest, "ModuleVersion")),
            new XElement(Nuspec + "authors", Value(manifest, "Author")),
            new XElement(Nuspec + "requireLicenseAcceptance", false),
            new XElement(Nuspec + "license", new XAttribute("type", "expression"), "Apache-2.0"),

            // For clients that do not know the line above; NuGet accepts this address only.
            new XElement(Nuspec + "licenseUrl", "https://licenses.nuget.org/Apache-2.0"),
            Find(manifest, "ProjectUri") is { } project ? new XElement(Nuspec + "projectUrl", project) : null,
            new XElement(Nuspec + "description", Value(manifest, "Description")),
            new XElement(Nuspec + "releaseNotes", Value(manifest, "ReleaseNotes")),
            new XElement(Nuspec + "copyright", Value(manifest, "Copyright")),
            new XElement(Nuspec + "tags", string.Join(' ', tags))));
    }

    /// <summary>Every file needs a type, by its extension or, where it has none, by its name.</summary>
    static XElement ContentTypes(IEnumerable<string> parts)
    {
        var all = parts.Append(Specification).ToLookup(part => Path.GetExtension(part).TrimStart('.').ToLowerInvariant());
        return new XElement(
            Types + "Types",
            new XElement(
                Types + "Default", new XAttribute("Extension", "rels"),
                new XAttribute("ContentType", "application/vnd.openxmlformats-package.relationships+xml")),
            all.Where(e => e.Key.Length > 0)
                .Select(e => new XElement(
                    Types + "Default", new XAttribute("Extension", e.Key), new XAttribute("ContentType", "application/octet"))),
            all[""].Select(part => new XElement(
                Types + "Override", new XAttribute("PartName", "/" + part), new XAttribute("ContentType", "application/octet"))));
    }

    static void Add(ZipArchive archive, string part, XElement content)
    {
        using var stream = archive.CreateEntry(part).Open();
        new XDocument(content).Save(stream);
    }

    static string Value(string manifest, string key) =>
        Find(manifest, key) ?? throw new BuildException($"module/{Name}.psd1 has no {key} = '…'");

    static string? Find(string manifest, string key) =>
        Regex.Match(manifest, $@"^\s*{key}\s*=\s*'((?:[^']|'')*)'", RegexOptions.Multiline) is { Success: true } match
            ? match.Groups[1].Value.Replace("''", "'", StringComparison.Ordinal)
            : null;

    static IReadOnlyList<string> List(string manifest, string key) =>
        Regex.Match(manifest, $@"^\s*{key}\s*=\s*@\(([^)]*)\)", RegexOptions.Multiline) is { Success: true } match
            ? [.. Quoted().Matches(match.Groups[1].Value).Select(m => m.Groups[1].Value)]
            : throw new BuildException($"module/{Name}.psd1 has no {key} = @(…)");

    [GeneratedRegex("'([^']*)'")]
    private static partial Regex Quoted();
}
