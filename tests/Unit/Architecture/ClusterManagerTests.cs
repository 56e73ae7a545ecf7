using System.Text.RegularExpressions;
using PgCluster.Engine.Configuration;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary>
/// Code uses <see cref="Engine.Operations.IClusterManager"/> or asks for a capability, so that a new manager is never taken for another.
/// </summary>
public sealed partial class ClusterManagerTests
{
    // Beside the managers' own folders, only these paths below src/ may name a manager.
    static readonly string[] Exceptions =
    [
        // They choose by cluster.manager: the capabilities, and the implementation for a client, an agent and a playground.
        "PgCluster.Engine/Configuration/ManagerCapability.cs",
        "PgCluster.Client/ClusterManagers.cs",
        "PgCluster.Agent/Hosting/SuperviseHost.cs",
        "PgCluster.Playground/IPlaygroundHosts.cs",

        // The configuration: the option with its default, the section [pacemaker], and pgsql-cluster-manager's files.
        "PgCluster.Model/ClusterSummary.cs",
        "PgCluster.Engine/Configuration/ClusterConfig.cs",
        "PgCluster.Engine/Configuration/ConfigSchema.cs",
        "PgCluster.Engine/Configuration/PacemakerConfig.cs",
        "PgCluster.Engine/Configuration/PgcmFile.cs",

        // A property of a stored record.
        "PgCluster.Engine/Cluster/Nodes/NodeReport.cs",

        // The default and the help of the flag --manager.
        "PgCluster.Agent/Commands/Playground/PlaygroundCommand.cs",
    ];

    [Fact]
    public void No_other_code_names_a_manager() => Assert.Empty(
        from file in SourceTree.Files("src", "*.cs")
        where !file.Split('/').Intersect(Enum.GetNames<ClusterManager>()).Any()
        where !Exceptions.Any(path => file.StartsWith("src/" + path, StringComparison.Ordinal))
        from line in File.ReadLines(SourceTree.PathOf(file))
        where NamesManager(line)
        select $"{file}: {line.Trim()}");

    [Fact]
    public void Every_exception_is_needed() => Assert.All(Exceptions, path => Assert.Contains(
        SourceTree.Files("src", "*.cs").Where(file => file.StartsWith("src/" + path, StringComparison.Ordinal)),
        file => File.ReadLines(SourceTree.PathOf(file)).Any(NamesManager)));

    [Theory]
    [InlineData("if (config.Manager != ClusterManager.Native)", true)]
    [InlineData("summary.Manager == \"pacemaker\"", true)]
    [InlineData("summary.Manager == \"native\"", true)]
    [InlineData("view.Manager is NativeManager", true)]
    [InlineData("using PgCluster.Engine.Managers.Pacemaker;", true)]
    [InlineData("    // Pacemaker does not say when it stops the primary.", false)]
    [InlineData("Reason.PacemakerUnavailable => StatusCode.Unavailable,", false)]
    public void A_name_in_code_is_found(string line, bool isFound) => Assert.Equal(isFound, NamesManager(line));

    [Fact]
    public void Every_manager_has_an_implementation_and_capabilities() => Assert.All(Enum.GetValues<ClusterManager>(), kind =>
    {
        Assert.Equal(kind, Scopes.Manager(kind).Kind);
        Assert.Contains(Enum.GetValues<ManagerCapability>(), Scopes.Manager(kind).Has);
    });

    static bool NamesManager(string line) =>
        !line.TrimStart().StartsWith("//", StringComparison.Ordinal) && Name().IsMatch(ReleasedName().Replace(line, ""));

    [GeneratedRegex(@"(?i:pacemaker)|Managers\.Patroni|ClusterManager\.(Native|Patroni)|(is|as|not) (Native|Patroni)Manager|= ""native""")]
    private static partial Regex Name();

    // Names that scripts and peers use, and the process that adoption looks for.
    [GeneratedRegex(@"PacemakerUnavailable|PacemakerWouldDo|pgcluster\.v1\.PacemakerAgent|""pacemakerd""")]
    private static partial Regex ReleasedName();
}
