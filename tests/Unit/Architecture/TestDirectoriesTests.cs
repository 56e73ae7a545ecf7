using PgCluster.Build;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary><c>./build.sh test</c> selects tests by their directory.</summary>
public sealed class TestDirectoriesTests
{
    static readonly TestDirectories Directories = new(SourceTree.Root);

    [Fact]
    public void Every_feature_has_tests_of_its_name() => Assert.All(
        Directory.GetDirectories(SourceTree.PathOf("src/PgCluster.Engine/Features")),
        feature => Assert.NotEmpty(Directories.Matching(Path.GetFileName(feature))));

    [Fact]
    public void Every_directory_with_a_need_has_tests() =>
        Assert.All(TestNeeds.Keys, key => Assert.Contains(Directories.All, directory => TestDirectories.IsIn(directory, key)));

    [Fact]
    public void Every_preparation_is_a_script() => Assert.All(
        TestNeeds.PreparationsOf(Directories.All, isSoak: true),
        command => Assert.True(File.Exists(SourceTree.PathOf(command.Split(' ')[0])), command));

    // The runner selects xunit tests by namespace, so it would miss a test in any other.
    [Theory]
    [InlineData(TestDirectories.Unit)]
    [InlineData(TestDirectories.Integration)]
    public void Every_test_has_the_namespace_of_its_directory(string suite)
    {
        foreach (var file in SourceTree.Files(suite, "*.cs"))
        {
            var lines = File.ReadAllLines(SourceTree.PathOf(file));
            var hasTests = Array.Exists(lines, line => line.Trim().Split('(', ']')[0] is "[Fact" or "[Theory");
            var isBaseClass = Array.Exists(lines, line => line.StartsWith("public abstract class ", StringComparison.Ordinal));
            if (hasTests && !isBaseClass)
            {
                var directory = file[..file.LastIndexOf('/')];
                var expected = $"namespace {TestDirectories.NamespaceOf(directory)};";
                Assert.Contains(directory, Directories.All);
                Assert.True(lines.Contains(expected), $"{file} must have '{expected}'");
            }
        }
    }

    [Theory]
    [InlineData("tests/Integration/Backups/Restores", "Integration/Backups/Restores")]
    [InlineData("./tests/Integration/Backups/Restores/", "Integration/Backups/Restores")]
    [InlineData("hosts/SITES", "Pester/Hosts/Sites")]
    [InlineData("Integration/Failover", "Integration/Failover/Planned", "Integration/Failover/Unplanned")]
    [InlineData("Patroni", "Unit/Patroni", "Integration/Patroni", "Pester/Hosts/Patroni", "Pester/Patroni", "bench/Patroni")]
    [InlineData("Patron")]
    [InlineData("Equipment")]
    public void A_name_matches(string name, params string[] directories) =>
        Assert.Equal(directories, Directories.Matching(name).Select(TestDirectories.ShortName));

    [Fact]
    public void The_name_in_a_report_selects_only_that_directory_and_those_below_it() => Assert.All(
        Directories.All,
        directory => Assert.Equal(
            Directories.All.Where(other => TestDirectories.IsIn(other, directory)),
            Directories.Matching(TestDirectories.ShortName(directory))));

    [Fact]
    public void An_unknown_name_is_an_error_that_lists_the_directories()
    {
        var error = Assert.Throws<BuildException>(() => Directories.Select(["bench", "bensch"]));

        Assert.Contains("tests/Pester/Hosts/Sites", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_parent_stands_for_all_of_its_directories()
    {
        string[] names = ["bench", "Pester/Hosts", "Pester/Tour"];

        Assert.Equal(names, Directories.Summarize(Directories.Select(names)));
    }

    [Theory]
    [InlineData(
        "src/PgCluster.Engine/Features/Backups/Rules/RestoreRule.cs", "Unit/Backups", "Integration/Backups",
        "Integration/Backups/Recoveries", "Integration/Backups/Restores", "Integration/Backups/UpgradedBackups", "Pester/Backups")]
    [InlineData(
        "src/PgCluster.Switchover/Run/DatabaseMove.cs", "Unit/Switchover", "Integration/Switchover",
        "Integration/Switchover/InterruptedMoves", "Pester/Switchover")]
    [InlineData("tests/Integration/Store/Etcd/EtcdLockTests.cs", "Integration/Store/Etcd")]
    [InlineData("tests/Pester/Daemons/Daemons.Tests.ps1", "Pester/Daemons")]
    [InlineData("tests/Pester/Support/Common.ps1")]
    [InlineData("README.md")]
    public void A_file_touches(string file, params string[] directories) =>
        Assert.Equal(directories, Directories.TouchedBy(file).Select(TestDirectories.ShortName));
}
