using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace PgCluster.Build;

/// <summary>Writes the SBOM of a release in CycloneDX: the NuGet packages that are shipped, and the .NET runtime in the agent.</summary>
sealed partial class BillOfMaterials(Repository repository)
{
    static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    // The notices have the license of every shipped package. A test keeps them complete.
    readonly Dictionary<string, string> _licenses = NoticeRow()
        .Matches(File.ReadAllText(repository.Path("module", "THIRD-PARTY-NOTICES.txt")))
        .ToDictionary(row => row.Groups["name"].Value, row => row.Groups["license"].Value);

    /// <summary>Call it after the native agent has been compiled, and the module has been packed.</summary>
    public void Write(string file, string runtimeVersion)
    {
        string[] lists =
        [
            Path.Combine(repository.Output("PgCluster.Agent"), "pgcluster.deps.json"),
            Path.Combine(repository.PackedModule, "bin", "deps", "PgCluster.Cmdlets.deps.json"),
        ];
        var packages = lists.SelectMany(ShippedPackages).Distinct().Order().Select(Describe);
        string[] runtimes = ["Microsoft.NETCore.App.Runtime", "Microsoft.AspNetCore.App.Runtime"];
        var frameworks = runtimes.Select(name => Component("framework", name, runtimeVersion, "MIT"));
        var document = new JsonObject
        {
            ["bomFormat"] = "CycloneDX",
            ["specVersion"] = "1.6",
            ["version"] = 1,
            ["metadata"] = new JsonObject { ["component"] = Component("application", "PgCluster", repository.Version, "Apache-2.0") },
            ["components"] = new JsonArray([.. packages, .. frameworks]),
        };
        File.WriteAllText(file, document.ToJsonString(Indented) + "\n");
    }

    /// <summary>The packages of a deps.json file that have an assembly. The others only take part in the build.</summary>
    static IEnumerable<(string Name, string Version, string Hash)> ShippedPackages(string file)
    {
        var list = JsonNode.Parse(File.ReadAllText(file))!;
        foreach (var (id, content) in list["targets"]!.AsObject().SelectMany(target => target.Value!.AsObject()))
        {
            var library = list["libraries"]![id]!;
            if ((string?)library["type"] == "package" && content!["runtime"] is not null && id.Split('/') is [var name, var version])
            {
                yield return (name, version, ((string)library["sha512"]!)["sha512-".Length..]);
            }
        }
    }

    static JsonObject Component(string type, string name, string version, string license) => new()
    {
        ["type"] = type,
        ["name"] = name,
        ["version"] = version,
        ["licenses"] = new JsonArray(new JsonObject { ["license"] = new JsonObject { ["id"] = license } }),
    };

    JsonObject Describe((string Name, string Version, string Hash) package)
    {
        if (!_licenses.TryGetValue(package.Name, out var license))
        {
            throw new BuildException($"module/THIRD-PARTY-NOTICES.txt lacks {package.Name}");
        }

        var component = Component("library", package.Name, package.Version, license);
        var hash = Convert.ToHexStringLower(Convert.FromBase64String(package.Hash));
        component["purl"] = $"pkg:nuget/{package.Name}@{package.Version}";
        component["hashes"] = new JsonArray(new JsonObject { ["alg"] = "SHA-512", ["content"] = hash });
        return component;
    }

    [GeneratedRegex(@"^(?<name>[A-Za-z][\w.-]+) {2,}(?<license>[\w.-]+) {2,}Copyright \S", RegexOptions.Multiline)]
    private static partial Regex NoticeRow();
}
