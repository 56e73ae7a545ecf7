using PgCluster.Engine.Access;
using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Health;

public sealed class WraparoundCheckTests
{
    private const long Million = 1_000_000;

    private static readonly IdAge Young = new("shop", 1000, 200 * Million);

    [Theory]
    [InlineData(499, 200, CheckStatus.Passed)]
    [InlineData(500, 200, CheckStatus.Warning)]
    [InlineData(1400, 1000, CheckStatus.Passed)]
    [InlineData(1500, 1000, CheckStatus.Warning)]
    [InlineData(1900, 2000, CheckStatus.Warning)]
    [InlineData(2107, 200, CheckStatus.Warning)]
    [InlineData(2108, 200, CheckStatus.Failed)]
    public void Both_kinds_of_IDs_warn_when_freezing_falls_behind(long age, long freezeAge, CheckStatus expected)
    {
        var oldest = new IdAge("shop", age * Million, freezeAge * Million);

        Assert.Equal(expected, Assert.Single(WraparoundCheck.Judge(new(oldest, Young, null))).Status);
        Assert.Equal(expected, Assert.Single(WraparoundCheck.Judge(new(Young, oldest, null))).Status);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(590, true)]
    public void Only_an_old_horizon_is_named(long age, bool isNamed)
    {
        var ages = new IdAges(Young with { Age = 600 * Million }, Young, new("process 7", age * Million));

        Assert.Equal(isNamed, Assert.Single(WraparoundCheck.Judge(ages)).Remedy!.Contains("process 7", StringComparison.Ordinal));
    }
}
