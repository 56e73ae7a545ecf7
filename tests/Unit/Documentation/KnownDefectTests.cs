using PgCluster.Engine;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Documentation;

public sealed class KnownDefectTests
{
    [Fact]
    public void The_Limits_page_has_the_table_that_the_checks_use()
    {
        var rows = KnownDefect.All.Select(defect =>
            $"| {defect.Program} | {string.Join("; ", defect.Ranges.Select(range => $"{range.From} to before {range.Before}"))} "
                + $"| It {defect.Effect}. | {defect.Handling} |");

        Assert.Contains($"---|\n{string.Join('\n', rows)}\n\n", File.ReadAllText($"{SourceTree.Root}/docs/reference/limits.md"));
    }

    [Theory]
    [InlineData("1.25.0", false)]
    [InlineData("1.25.1", true)]
    [InlineData("1.25.2", true)]
    [InlineData("1.26.0", false)]
    public void Two_versions_of_PgBouncer_can_lock_a_role_out(string version, bool isAffected) =>
        Assert.Equal(isAffected, KnownDefect.PoolerScramKeys.Affects(new(version)));
}
