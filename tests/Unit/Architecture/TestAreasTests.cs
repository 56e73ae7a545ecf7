using System.IO.Enumeration;
using PgCluster.Build;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary>Whoever changes a file can run the tests of its area: <c>./build.sh test --changed</c>.</summary>
public sealed class TestAreasTests
{
    static readonly IReadOnlyCollection<string> Areas = TestAreas.All(SourceTree.PathOf("tests"));

    [Fact]
    public void Every_source_file_belongs_to_an_area_that_there_is() =>
        Assert.All(
            SourceTree.Files("src", "*.cs").Concat(SourceTree.Files("module", "*")).Concat(SourceTree.Files("protos", "*.proto")),
            file =>
            {
                var areas = TestAreas.Of(file, Areas).ToList();
                Assert.NotEmpty(areas);
                Assert.Empty(areas.Except(Areas));
            });

    [Fact]
    public void Every_Pester_file_has_an_area() =>
        Assert.All(SourceTree.Files("tests/Pester", "*.Tests.ps1"), file => Assert.NotEmpty(TestAreas.OfPester(file).Area));

    [Theory]
    [InlineData("")]
    [InlineData(".Nested")]
    public void A_namespace_is_selected_only_by_its_own_area(string suffix) =>
        Assert.All(Areas, area => Assert.Equal([area], Areas.Where(selected => TestAreas.Namespaces("Unit", selected)
            .Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, $"PgCluster.Tests.Unit.{area}{suffix}")))));

    [Theory]
    [InlineData("src/PgCluster.Engine/Replication/Rules/Roles/RoleRule.cs", "Roles")]
    [InlineData("src/PgCluster.Engine/Replication/Rules/Rejoin/RejoinRule.cs", "Rejoin", "Postgres")]
    [InlineData("src/PgCluster.Agent/Program.cs", "Failover", "Upgrade")]
    [InlineData("tests/Integration/Store/Etcd/EtcdLockTests.cs", "Etcd")]
    [InlineData("tests/Pester/Daemons.Tests.ps1", "Upgrade")]
    [InlineData("README.md")]
    public void A_file_touches(string file, params string[] areas) => Assert.Equal(areas, TestAreas.Of(file, Areas));
}
