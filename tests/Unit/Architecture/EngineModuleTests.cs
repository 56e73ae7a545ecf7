using System.Text.RegularExpressions;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary>Each top folder of Engine is a module with one namespace, and uses only the modules before it.</summary>
public sealed partial class EngineModuleTests
{
    const string Root = "src/PgCluster.Engine";

    // As in docs/contributing/architecture.md. The managers share the last place, so none can use another.
    static readonly string[][] Order =
    [
        ["Configuration"], ["State"], ["Rules"], ["Ports"], ["Pooling"], ["Health"], ["Agent"], ["Events"], ["Operations"],
        ["Native", "Pacemaker", "Patroni"],
    ];

    static readonly HashSet<string> Types = [.. typeof(Engine.Configuration.ClusterConfig).Assembly.GetTypes()
        .Where(type => !type.IsNested).Select(type => $"{type.Namespace}.{type.Name.Split('`')[0]}")];

    [Fact]
    public void A_module_uses_only_earlier_ones() => Assert.Empty(SourceTree.Files(Root, "*.cs").SelectMany(
        file => Violations(file.Split('/')[2], File.ReadAllText(SourceTree.PathOf(file))).Select(violation => $"{file} {violation}")));

    [Fact]
    public void The_manual_lists_the_modules_in_this_order()
    {
        var section = File.ReadAllText(SourceTree.PathOf("docs/contributing/architecture.md")).Split("\n## ")
            .Single(s => s.StartsWith("Engine's modules", StringComparison.Ordinal));

        Assert.Equal(Order.Select(place => string.Join(", ", place)), section.Split("\n| ").Skip(2).Select(row => row.Split(" | ")[0]));
    }

    [Theory]
    [InlineData("Rules", "using PgCluster.Engine.State;", null)]
    [InlineData("Rules", "using PgCluster.Engine.Agent;", "uses Agent")]
    [InlineData("Rules", "using static PgCluster.Engine.Agent.NodeLog;", "uses Agent")]
    [InlineData("Rules", "global using PgCluster.Engine.State;", "has a global using")]
    [InlineData("Rules", "Ports.IPostgresServer server;", "uses Ports")]
    [InlineData("Rules", "Engine.Ports.IPostgresServer server;", "uses Ports")]
    [InlineData("Rules", "var port = node.Agent.Port + Agent.Port;", null)]
    [InlineData("Rules", "/// <see cref=\"Ports.IPostgresServer\"/>", null)]
    [InlineData("Native", "using PgCluster.Engine.Pacemaker;", "uses Pacemaker")]
    [InlineData("Rules", "namespace PgCluster.Engine.Agent;", "is not in the namespace of its module")]
    [InlineData("Extras", "", "is in no module")]
    public void A_planted_mistake_is_found(string module, string line, string? expected) =>
        Assert.Equal(expected, Violations(module, $"{line}\nnamespace PgCluster.Engine.{module};").FirstOrDefault());

    static IEnumerable<string> Violations(string module, string source)
    {
        var code = Comment().Replace(source, "");
        if (Place(module) < 0)
        {
            return ["is in no module"];
        }

        var used = Using().Matches(code)
            .Concat(Qualified().Matches(code).Where(m => Types.Contains($"PgCluster.Engine.{m.Groups["type"]}")))
            .Select(m => m.Groups["module"].Value);
        return
        [
            .. Namespace().Match(code).Groups[1].Value == $"PgCluster.Engine.{module}"
                ? []
                : new[] { "is not in the namespace of its module" },
            .. code.Contains("global using", StringComparison.Ordinal) ? new[] { "has a global using" } : [],
            .. used.Distinct().Where(other => other != module && Place(other) >= Place(module)).Select(other => $"uses {other}"),
        ];
    }

    static int Place(string module) => Array.FindIndex(Order, place => place.Contains(module));

    [GeneratedRegex(@"^\s*//.*$", RegexOptions.Multiline)]
    private static partial Regex Comment();

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^using .*?PgCluster\.Engine\.(?<module>\w+)", RegexOptions.Multiline)]
    private static partial Regex Using();

    [GeneratedRegex(@"(?<![\w.])(PgCluster\.)?(Engine\.)?(?<type>(?<module>\w+)\.\w+)")]
    private static partial Regex Qualified();
}
