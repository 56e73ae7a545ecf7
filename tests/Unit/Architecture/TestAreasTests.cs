using System.IO.Enumeration;
using PgCluster.Build;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary><c>./build.sh test --changed</c> finds the tests of a file from its path.</summary>
public sealed class TestAreasTests
{
    static readonly string Tests = SourceTree.PathOf("tests");
    static readonly string[] Areas = TestAreas.In(Tests, "Unit", "Integration");

    [Fact]
    public void Every_feature_has_tests_of_its_name() => Assert.All(
        Directory.GetDirectories(SourceTree.PathOf("src/PgCluster.Engine/Features")),
        feature => Assert.NotEmpty(TestAreas.Named(Tests, Path.GetFileName(feature))));

    [Fact]
    public void Every_Pester_file_has_an_area() =>
        Assert.All(SourceTree.Files("tests/Pester", "*.Tests.ps1"), file => Assert.Single(TestAreas.TouchedBy(Tests, file)));

    [Theory]
    [InlineData("")]
    [InlineData(".Nested")]
    public void A_namespace_is_selected_only_by_its_own_area(string suffix) =>
        Assert.All(Areas, area => Assert.Equal([area], Areas.Where(selected => TestAreas.Namespaces("Unit", selected)
            .Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, $"PgCluster.Tests.Unit.{area}{suffix}")))));

    [Theory]
    [InlineData("src/PgCluster.Engine/Features/Backups/Rules/RestoreRule.cs", "Backups", "Recoveries", "Restores", "UpgradedBackups")]
    [InlineData("src/PgCluster.Switchover/Run/DatabaseMove.cs", "InterruptedMoves", "Switchover")]
    [InlineData("tests/Integration/Store/Etcd/EtcdLockTests.cs", "Etcd", "Store")]
    [InlineData("tests/Pester/Daemons.Tests.ps1", "Upgrade")]
    [InlineData("README.md")]
    public void A_file_touches(string file, params string[] areas) => Assert.Equal(areas, TestAreas.TouchedBy(Tests, file));
}
